//! Reads properties files, and learns the secrets that settings and JVM options keep in other places.

use std::{collections::BTreeMap, io, path::Path};

use kedge_config::{Properties, java_agents::all_jvm_options};
use kedge_security::sasl::jaas::jvm_property;

use crate::{collection::Gathered, files::View, redact::Setting};

/// What follows from secrets that are not known.
pub const ONLY_FORMS: &str =
    "The logs were searched only for the usual forms of secrets, so read them before you share them";

pub type Variables = BTreeMap<String, String>;

pub(crate) fn read(view: &View, path: &Path) -> io::Result<Vec<Setting>> {
    let properties = Properties::from_bytes(&view.read(path)?).map_err(io::Error::other)?;
    Ok(properties.entries().iter().map(Setting::of_entry).collect())
}

/// Learns the values of the `${PROVIDER:PATH:KEY}` in hidden settings.
///
/// A node resolves these with its own environment, and stops at the first failure. Here each one counts by itself, whichever provider
/// it names, because the settings may be wrong.
pub(crate) fn learn_references(settings: &[Setting], view: &View, variables: &Variables, gathered: &mut Gathered) {
    for setting in settings.iter().filter(|setting| !setting.is_harmless()) {
        let starts = setting.value.iter().flat_map(|value| value.split("${").skip(1));
        for place in starts.filter_map(|rest| Some(rest.split_once('}')?.0.split_once(':')?.1)) {
            let (path, key) = place.split_once(':').unwrap_or(("", place));
            match resolve(view, variables, Path::new(path), key) {
                // Either name may tell that it is a password.
                Ok(value) => [&setting.key, key]
                    .into_iter()
                    .for_each(|name| gathered.secrets.learn_setting(&Setting::new(name, value.trim()))),
                Err(error) => gathered.miss("a value of a config provider", format!("{error}. {ONLY_FORMS}")),
            }
        }
    }
}

fn resolve(view: &View, variables: &Variables, path: &Path, key: &str) -> io::Result<String> {
    let value = if path.as_os_str().is_empty() {
        variables.get(key).cloned()
    } else if let Ok(bytes) = view.read(&path.join(key)) {
        Some(String::from_utf8_lossy(&bytes).into_owned())
    } else {
        let text = String::from_utf8_lossy(&view.read(path)?).into_owned();
        Properties::parse(text.trim_start_matches('\u{feff}')).map_err(io::Error::other)?.get(key).map(str::to_owned)
    };
    value.ok_or_else(|| io::Error::other("it is not set"))
}

/// Learns the secrets among JVM options, and those of the JAAS file that they name.
pub(crate) fn learn_jvm_options(options: &str, view: &View, gathered: &mut Gathered) {
    gathered.secrets.learn_options(options);
    let Some(value) = jvm_property(options, "java.security.auth.login.config") else { return };
    let path = value.trim_start_matches('=').trim_start_matches("file:");
    match view.read(Path::new(path)) {
        Ok(bytes) => gathered.secrets.learn_options(&String::from_utf8_lossy(&bytes)),
        Err(error) => gathered.miss("the passwords of the JAAS file", format!("{error}. {ONLY_FORMS}")),
    }
}

/// Learns the secrets with which this command logs in: those of its client files and of its variables.
pub fn learn_own<'a>(files: impl IntoIterator<Item = &'a Path>, variables: &Variables, gathered: &mut Gathered) {
    let view = View::default();
    // The source that needs such a file reports why it cannot be read.
    for settings in files.into_iter().filter_map(|path| read(&view, path).ok()) {
        settings.iter().for_each(|setting| gathered.secrets.learn_setting(setting));
        // A node's file refers to places on its own host.
        let mut referred = Gathered::default();
        learn_references(&settings, &view, variables, &mut referred);
        gathered.secrets.extend(referred.secrets);
    }
    variables.iter().for_each(|(name, value)| gathered.secrets.learn_variable_if_secret(name, value));
    learn_jvm_options(&all_jvm_options(|name| variables.get(name).cloned()), &view, gathered);
}
