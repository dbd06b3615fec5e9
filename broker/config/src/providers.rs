//! Kafka's config providers: a value `${name:path:key}` of a local file stands in another file, a directory or the environment.
//!
//! No class is looked up: the three of Kafka's own are known by name, and others refused.

use std::{
    collections::BTreeMap,
    io,
    path::{Component, Path, PathBuf},
};

use fancy_regex::Regex;
use kedge_security::java_regex;

use super::{ConfigError, Properties, key_spec::list, properties::trim, read_text};

const PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const ALLOWED_PATHS: &str = "allowed.paths";
const ALLOWLIST_PATTERN: &str = "allowlist.pattern";

/// What providers read.
#[derive(Clone, Copy)]
pub(super) struct Sources {
    file: fn(&Path) -> io::Result<String>,
    variable: fn(&str) -> Option<String>,
}

impl Sources {
    /// This machine.
    pub(super) const LOCAL: Sources = Sources { file: read_text, variable: |name| std::env::var(name).ok() };
}

/// One of `config.providers`.
enum Provider {
    /// A key of a properties file.
    File(Allowed),
    /// A file of a directory.
    Directory(Allowed),
    /// An environment variable whose name the pattern matches.
    Environment(Option<Regex>),
}

/// `allowed.paths`; empty allows all.
struct Allowed(Vec<PathBuf>);

impl Allowed {
    fn check(&self, path: &Path) -> Result<(), String> {
        let path = without_dots(path);
        match self.0.is_empty() || self.0.iter().any(|allowed| path.starts_with(allowed)) {
            true => Ok(()),
            false => Err("the path is outside allowed.paths".to_owned()),
        }
    }
}

/// Java's `Path.normalize`.
fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for component in path.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir => {
                plain.pop();
            }
            other => plain.push(other),
        }
    }
    plain
}

/// Replaces every `${name:path:key}` whose name is one of `config.providers`. What is found is not looked at again.
///
/// # Errors
/// A provider is none of Kafka's, or has not what it is asked for. The text says where was looked, and never what was found.
pub(super) fn resolve(values: &mut BTreeMap<String, String>, sources: Sources) -> Result<(), ConfigError> {
    let mut providers = BTreeMap::new();
    for name in list(values.get(PROVIDERS).map_or("", String::as_str)) {
        let provider = provider(&name, values)?;
        providers.insert(name, provider);
    }
    if providers.is_empty() {
        return Ok(());
    }
    for (key, value) in values.iter_mut().filter(|(_, value)| value.contains("${")) {
        let filled = fill_in(value, &providers, sources).map_err(|problem| ConfigError::new(key, problem))?;
        *value = trim(&filled).to_owned();
    }
    Ok(())
}

fn provider(name: &str, values: &BTreeMap<String, String>) -> Result<Provider, ConfigError> {
    let class_key = format!("{PROVIDERS}.{name}.class");
    let parameter = |parameter: &str| values.get(&format!("{PROVIDERS}.{name}.param.{parameter}"));
    let allowed = || {
        let paths = parameter(ALLOWED_PATHS).map(|paths| list(paths)).unwrap_or_default();
        Allowed(paths.iter().map(|path| without_dots(Path::new(path))).collect())
    };
    let class = values.get(&class_key);
    let class = class
        .ok_or_else(|| ConfigError::new(&class_key, format!("it must be set, because {PROVIDERS} lists {name}")))?;
    match class.strip_prefix(PACKAGE) {
        Some("FileConfigProvider") => Ok(Provider::File(allowed())),
        Some("DirectoryConfigProvider") => Ok(Provider::Directory(allowed())),
        Some("EnvVarConfigProvider") => {
            let pattern = parameter(ALLOWLIST_PATTERN).map(|pattern| java_regex::compile_whole(pattern));
            let pattern = pattern
                .transpose()
                .map_err(|error| ConfigError::new(format!("{PROVIDERS}.{name}.param.{ALLOWLIST_PATTERN}"), error))?;
            Ok(Provider::Environment(pattern))
        }
        _ => Err(ConfigError::new(
            &class_key,
            format!(
                "Kedge cannot load the Java class {class}; the built-in providers are {PACKAGE}FileConfigProvider, \
                 DirectoryConfigProvider and EnvVarConfigProvider"
            ),
        )),
    }
}

/// Why no provider reads a key below `config.providers.`. None if one does, and for any other key.
pub(super) fn why_unread(key: &str, values: &BTreeMap<String, String>) -> Option<String> {
    let rest = key.strip_prefix(PROVIDERS)?.strip_prefix('.')?;
    let names = list(values.get(PROVIDERS).map_or("", String::as_str));
    let Some(name) = names.iter().filter(|name| rest.starts_with(&format!("{name}."))).max_by_key(|name| name.len())
    else {
        return Some(format!("{PROVIDERS} does not list this provider"));
    };
    // A provider that cannot be built stops the node with a message of its own.
    let parameter = match provider(name, values).ok()? {
        Provider::File(_) | Provider::Directory(_) => ALLOWED_PATHS,
        Provider::Environment(_) => ALLOWLIST_PATTERN,
    };
    let read = [format!("{name}.class"), format!("{name}.param.{parameter}")];
    (!read.iter().any(|read| read == rest))
        .then(|| format!("the only parameter of this provider is {PROVIDERS}.{name}.param.{parameter}"))
}

/// Kafka's pattern is `\$\{([^}]*?):(([^}]*?):)?([^}]*?)\}`. What it does not match, and names of other providers, are text.
fn fill_in(text: &str, providers: &BTreeMap<String, Provider>, sources: Sources) -> Result<String, String> {
    let mut filled = String::new();
    let mut rest = text;
    while let Some(start) = rest.find("${") {
        let Some(length) = rest[start..].find('}') else { break };
        let reference = &rest[start..=start + length];
        let found = reference[2..length].split_once(':').and_then(|(name, place)| Some((providers.get(name)?, place)));
        filled.push_str(&rest[..start]);
        match found {
            Some((provider, place)) => {
                let (path, key) = place.split_once(':').unwrap_or(("", place));
                let value = provider.get(path, key, sources);
                filled.push_str(&value.map_err(|problem| format!("{reference}: {problem}"))?);
            }
            None => filled.push_str(reference),
        }
        rest = &rest[start + length + 1..];
    }
    filled.push_str(rest);
    Ok(filled)
}

impl Provider {
    fn get(&self, path: &str, key: &str, sources: Sources) -> Result<String, String> {
        let read = |path: &Path| (sources.file)(path).map_err(|error| error.to_string());
        match self {
            Provider::File(allowed) => {
                allowed.check(Path::new(path))?;
                let properties = Properties::parse(&read(Path::new(path))?).map_err(|error| error.to_string())?;
                properties.get(key).map(str::to_owned).ok_or_else(|| "the file has no such key".to_owned())
            }
            Provider::Directory(allowed) => {
                let mut names = Path::new(key).components();
                let (Some(Component::Normal(_)), None) = (names.next(), names.next()) else {
                    return Err("the key must be the name of a file directly in that directory".to_owned());
                };
                let file = Path::new(path).join(key);
                allowed.check(&file)?;
                read(&file)
            }
            Provider::Environment(pattern) => {
                let is_allowed = pattern.as_ref().is_none_or(|pattern| pattern.is_match(key).unwrap_or(false));
                if !path.is_empty() || !is_allowed {
                    return Err("the variable does not match allowlist.pattern, or the reference is not of the form \
                         ${name:VARIABLE}"
                        .to_owned());
                }
                (sources.variable)(key).ok_or_else(|| "there is no such environment variable".to_owned())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCES: Sources = Sources {
        file: |path| match path.to_str() {
            Some("/run/secrets/kafka.properties") => Ok("store=tiger \nodd = a:b\n".to_owned()),
            Some("/run/secrets/store") => Ok("lion\n".to_owned()),
            _ => Err(io::ErrorKind::NotFound.into()),
        },
        variable: |name| (name == "STORE").then(|| "${file:/run/secrets/kafka.properties:store}".to_owned()),
    };

    fn resolved(more: &str, value: &str) -> Result<String, String> {
        let text = format!(
            "config.providers=file, dir,env\nconfig.providers.file.class={PACKAGE}FileConfigProvider\n\
             config.providers.dir.class={PACKAGE}DirectoryConfigProvider\nconfig.providers.env.class={PACKAGE}EnvVarConfigProvider\n\
             {more}\nssl.key.password={value}\n"
        );
        let properties = Properties::parse(&text).unwrap();
        let mut values = properties.iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        resolve(&mut values, SOURCES).map_err(|error| error.to_string())?;
        Ok(values.remove("ssl.key.password").unwrap())
    }

    #[test]
    fn a_value_stands_where_kafka_looks_for_it() {
        for (value, expected) in [
            ("${file:/run/secrets/kafka.properties:store}", "tiger"),
            ("a ${file:/run/secrets/kafka.properties:odd} ${dir:/run/secrets:store}!", "a a:b lion\n!"),
            ("${dir:/run/secrets:store}", "lion"),
            ("${env:STORE}", "${file:/run/secrets/kafka.properties:store}"),
            ("${vault:/a:b} ${} ${file", "${vault:/a:b} ${} ${file"),
        ] {
            assert_eq!(resolved("", value).as_deref(), Ok(expected), "{value}");
        }
    }

    #[test]
    fn a_providers_file_is_read_as_editors_save_it() {
        let directory = tempfile::tempdir().unwrap();
        let (file, place) = (directory.path().join("secret"), directory.path().display());
        let providers = [
            ("File", format!("{place}/secret:a"), "a=tigér\nb=lion\n"),
            ("Directory", format!("{place}:secret"), "tigér\n"),
        ];
        for (class, place, text) in providers {
            let (class, value) = (format!("{PACKAGE}{class}ConfigProvider"), format!("${{p:{place}}}"));
            let read = |bytes: &[u8]| {
                std::fs::write(&file, bytes).unwrap();
                crate::client_keys([(PROVIDERS, "p"), ("config.providers.p.class", &class), ("key", &value)])
            };
            let wide = |text: &str, order: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(order).collect::<Vec<u8>>();
            let marked = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            for bytes in [text.into(), wide(&marked, u16::to_le_bytes), wide(&marked, u16::to_be_bytes), marked.into()]
            {
                assert_eq!(read(&bytes).unwrap().get("key"), Some("tigér"), "{class}: {bytes:?}");
            }
            let error = read(&wide(text, u16::to_le_bytes)).unwrap_err().to_string();
            assert!(error.contains("UTF-16 without a byte order mark"), "{class}: {error}");
        }
    }

    #[test]
    fn what_is_not_there_stops_the_start_and_is_named() {
        let refused = [
            ("", "${file:/run/secrets/kafka.properties:tiger}"),
            ("", "${file:/run/none:store}"),
            ("", "${dir:/run/secrets:../secrets/store}"),
            ("", "${env:NONE}"),
            (
                "config.providers.file.param.allowed.paths=/run/secrets/a",
                "${file:/run/secrets/a/../kafka.properties:store}",
            ),
            ("config.providers.env.param.allowlist.pattern=KAFKA_.*", "${env:STORE}"),
            ("config.providers.env.class=com.example.Vault", "a"),
            ("config.providers=vault", "a"),
        ];
        let lines = refused.map(|(more, value)| resolved(more, value).unwrap_err());
        insta::assert_snapshot!(lines.join("\n"));
    }
}
