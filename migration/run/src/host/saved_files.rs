//! Saves the files to which a broker's settings refer, if they end with its container: keystores, JAAS files, Java agents.

use std::{
    collections::BTreeMap,
    fs,
    path::{Component, Path, PathBuf},
};

use super::HostError;
use crate::protocol::{PodFacts, Volume};

pub(super) struct SavedFiles<'a> {
    facts: &'a PodFacts,
    dir: PathBuf,
    /// The copy of each file that was seen, if it needs one.
    copies: BTreeMap<String, Option<PathBuf>>,
    /// What the caller has to write, by path.
    pub files: BTreeMap<PathBuf, Vec<u8>>,
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || "\"'=:,;{}".contains(c)
}

/// Makes the paths in the `-javaagent` options absolute, because the working directory changes with the image.
pub(super) fn with_absolute_agent_paths(options: &str, working_dir: &Path) -> String {
    let mut result = String::new();
    for option in options.split_inclusive(char::is_whitespace) {
        for part in option.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            let path = working_dir.join(word);
            // A user name, such as `kafka`, may also be the name of a file.
            match option.starts_with("-javaagent:") && word.contains(['.', '/']) && path.is_file() {
                true => result += &part.replacen(word, &path.to_string_lossy(), 1),
                false => result += part,
            }
        }
    }
    result
}

impl<'a> SavedFiles<'a> {
    pub(super) fn new(facts: &'a PodFacts, dir: PathBuf) -> SavedFiles<'a> {
        SavedFiles { facts, dir, copies: BTreeMap::new(), files: BTreeMap::new() }
    }

    /// Returns the text with the paths of the copies.
    pub(super) fn redirect(&mut self, text: &str) -> Result<String, HostError> {
        let mut result = String::new();
        for part in text.split_inclusive(is_separator) {
            let word = part.trim_end_matches(is_separator);
            match self.copy(word)? {
                Some(copy) => result += &part.replacen(word, &copy.to_string_lossy(), 1),
                None => result += part,
            }
        }
        Ok(result)
    }

    fn copy(&mut self, word: &str) -> Result<Option<PathBuf>, HostError> {
        let path = Path::new(word);
        if !path.is_absolute() || !path.is_file() {
            return Ok(None);
        }
        if let Some(copy) = self.copies.get(word) {
            return Ok(copy.clone());
        }
        // Files may refer to each other.
        self.copies.insert(word.to_owned(), None);
        let content = fs::read(path).map_err(HostError::at(path))?;
        let redirected = match str::from_utf8(&content) {
            Ok(text) => self.redirect(text)?.into_bytes(),
            Err(_) => content.clone(),
        };
        if self.facts.volume_of(path) != Volume::Temporary && redirected == content {
            return Ok(None);
        }
        let relative: PathBuf = path.components().filter(|part| matches!(part, Component::Normal(_))).collect();
        let copy = self.add(&Path::new("root").join(relative), redirected);
        self.copies.insert(word.to_owned(), Some(copy.clone()));
        Ok(Some(copy))
    }

    pub(super) fn add(&mut self, name: &Path, content: Vec<u8>) -> PathBuf {
        let path = self.dir.join(name);
        self.files.insert(path.clone(), content);
        path
    }

    /// The paths of the files that are copied.
    pub(super) fn originals(&self) -> impl Iterator<Item = &str> {
        self.copies.iter().filter(|(_, copy)| copy.is_some()).map(|(name, _)| name.as_str())
    }

    pub(super) fn warning(&self) -> Option<String> {
        let names: Vec<&str> = self.originals().collect();
        (!names.is_empty())
            .then(|| format!("The new programs use copies of these files, which nothing renews: {}", names.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::files::{Access, replace_file};

    #[test]
    fn a_mounted_file_is_copied_only_if_it_refers_to_a_temporary_one() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().display();
        let write =
            |name: &str, content: &[u8]| replace_file(&dir.path().join(name), content, Access::Private).unwrap();
        write("image/keytab", &[0xff, 0]);
        write("secret/store.jks", &[0xfe]);
        write("secret/jaas.conf", format!("// {root}/secret/jaas.conf\nkeyTab=\"{root}/image/keytab\";").as_bytes());
        let facts =
            PodFacts { mounts: [(dir.path().join("secret"), Volume::Provided)].into(), changing_addresses: vec![] };
        let mut saved = SavedFiles::new(&facts, dir.path().join("saved"));

        let options =
            |jaas_root: &str| format!("-Da={root}/secret/store.jks  -Db={jaas_root}/secret/jaas.conf -Dc={root}/none");
        let copies = format!("{root}/saved/root{root}");
        assert_eq!(saved.redirect(&options(&root.to_string())).unwrap(), options(&copies));
        let jaas = str::from_utf8(&saved.files[Path::new(&format!("{copies}/secret/jaas.conf"))]).unwrap();
        assert!(jaas.ends_with(&format!("keyTab=\"{copies}/image/keytab\";")), "{jaas}");
        assert_eq!(saved.files[Path::new(&format!("{copies}/image/keytab"))], [0xff, 0]);
    }
}
