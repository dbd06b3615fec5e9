//! Writes a node's last properties file, which refers to no file of the migration.
//!
//! The plan's references are replaced by their values. Those come from files with the same secrets in plain text, and only the node's
//! user can read the result. The operator's own references to config providers stay references.

use std::{collections::BTreeMap, path::Path};

use kedge_admin::kraft_properties;
use kedge_client::tool::{ToolError, in_file, read_properties};
use kedge_config::{Properties, kraft::property_line, read_text};
use kedge_files::names::run::SELF_CONTAINED_FILE;
use kedge_migration::handover::ClusterFacts;
use kedge_plan::{
    files::{BROKER_PROVIDER, SECRET_PROVIDER},
    steps::Setup,
};

use super::{check::check_with_kedge, replace};
use crate::{host::script, protocol::Job};

const PROVIDERS: &str = "config.providers";
const OWN_PROVIDERS: [&str; 2] = [BROKER_PROVIDER, SECRET_PROVIDER];
const HEADER: &str = "# Written by Kedge. From now on, this file is yours to edit.\n";

type Values = BTreeMap<String, String>;

pub(super) fn write(job: &Job, cluster: Option<&ClusterFacts>, keeps_kedge_keys: bool) -> Result<(), ToolError> {
    let dir = job.assignment.files_dir();
    let from = job.current_file.clone().unwrap_or_else(|| dir.join(script::file_name(job.setup)));
    let file = match cluster {
        Some(cluster) => {
            Properties::parse(&kraft_properties::convert(&from, cluster)?.converted.text()).map_err(in_file(&from))?
        }
        None => read_properties(&from)?,
    };
    let path = dir.join(SELF_CONTAINED_FILE);
    replace(&path, text_of(&file, keeps_kedge_keys).map_err(in_file(&from))?.as_bytes())?;
    if script::runs_kedge(&job.assignment, Setup::SelfContained) { check_with_kedge(job, &path) } else { Ok(()) }
}

pub(super) fn text_of(file: &Properties, keeps_kedge_keys: bool) -> Result<String, ToolError> {
    let mut values = without_references(file, read_value)?;
    values.retain(|key, _| keeps_kedge_keys || !key.starts_with("kedge."));
    Ok(text(&values))
}

/// Does the same for the plan's client file, which refers to a broker's original file too.
pub(crate) fn rewrite_client_file(path: &Path) -> Result<(), ToolError> {
    let file = read_properties(path)?;
    let values = without_references(&file, read_value).map_err(in_file(path))?;
    if values.len() == file.iter().count() { Ok(()) } else { replace(path, text(&values).as_bytes()) }
}

fn text(values: &Values) -> String {
    values.iter().fold(HEADER.to_owned(), |text, (key, value)| text + &property_line(key, value))
}

/// Reads a key as Kafka's `FileConfigProvider` does.
fn read_value(path: &str, key: &str) -> Result<String, ToolError> {
    let path = Path::new(path);
    let file = Properties::parse(&read_text(path).map_err(in_file(path))?).map_err(in_file(path))?;
    file.get(key).map(str::to_owned).ok_or_else(|| in_file(path)(format!("it has no key {key}")))
}

fn without_references(
    file: &Properties,
    read_value: impl Fn(&str, &str) -> Result<String, ToolError>,
) -> Result<Values, ToolError> {
    let mut values = Values::new();
    for (key, value) in file.iter() {
        let mut parts = value.split("${");
        let mut text = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let reference = part.split_once('}').and_then(|(inside, rest)| {
                let (provider, place) = inside.split_once(':')?;
                Some((place.split_once(':').filter(|_| OWN_PROVIDERS.contains(&provider))?, rest))
            });
            text += &match reference {
                Some(((path, key), rest)) => read_value(path, key)? + rest,
                None => format!("${{{part}"),
            };
        }
        values.insert(key.to_owned(), text.trim().to_owned());
    }
    values.retain(|key, _| !OWN_PROVIDERS.iter().any(|name| key.starts_with(&format!("{PROVIDERS}.{name}."))));
    let listed = values.remove(PROVIDERS).unwrap_or_default();
    let others: Vec<&str> =
        listed.split(',').map(str::trim).filter(|it| !it.is_empty() && !OWN_PROVIDERS.contains(it)).collect();
    values.extend((!others.is_empty()).then(|| (PROVIDERS.to_owned(), others.join(","))));
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_references_of_the_plan_are_replaced() {
        let file = "config.providers=vault, brokerfile,secretfile\nconfig.providers.vault.class=V\nconfig.providers.brokerfile.class=F\n\
            config.providers.secretfile.class=F\nsuper.users=${brokerfile:/old:super.users};User:kraft\n\
            a.password=${vault:/v:a}\nb.jaas=p=\"${secretfile:/s:password}\" q=\"${secretfile:/s:password}\" ${open\n";
        let values =
            without_references(&Properties::parse(file).unwrap(), |path, key| Ok(format!("<{key}@{path}>"))).unwrap();
        let expected = "a.password=${vault:/v:a}\nb.jaas=p=\"<password@/s>\" q=\"<password@/s>\" ${open\nconfig.providers=vault\n\
            config.providers.vault.class=V\nsuper.users=<super.users@/old>;User:kraft\n";
        assert_eq!(text(&values), format!("{HEADER}{expected}"));
    }
}
