//! The secrets that a broker leaves out of its answer, and the source from which a recovery may take them. No I/O.
//!
//! The answer has nothing that was computed from a secret, because a client could test guessed passwords against it. It says instead since
//! which offset no secret has changed. Any prefix of the broker's log that ends at or after that offset has the same secrets. The
//! history shows which sources are such prefixes.

use std::fmt;

use kedge_metadata_state::{
    Image, Record,
    image::ConfigResourceType,
    records::{ConfigRecord, MetadataRecord},
};
use serde::{Deserialize, Serialize};

use super::{
    backup::Metadata,
    choice::{Choice, Refusal},
    source::Source,
};

/// Whether the value of the dynamic config with this name is a secret.
pub type IsSecret = fn(ConfigResourceType, &str) -> bool;

/// What a broker has left out of its metadata.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withheld {
    /// By name, so that the broker and `recover` need not agree on which configs are secret.
    configs: Vec<ConfigName>,
    credentials_count: usize,
    tokens_count: usize,
    /// The broker's log has the same secrets at every end offset from this one on.
    unchanged_since_offset: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct ConfigName {
    resource_type: i8,
    resource_name: String,
    name: String,
}

impl ConfigName {
    fn value_in<'a>(&self, image: &'a Image) -> Option<&'a String> {
        image.configs.get(ConfigResourceType::from_code(self.resource_type)?, &self.resource_name)?.get(&self.name)
    }

    fn record(&self, value: Option<String>) -> Record {
        let ConfigName { resource_type, resource_name, name } = self.clone();
        MetadataRecord::Config(ConfigRecord { resource_type, resource_name, name, value }).into()
    }
}

impl Withheld {
    /// Another image without the configs that are withheld here.
    pub(crate) fn remove_configs_from(&self, image: &Image) -> Image {
        let deletions = self.configs.iter().filter(|it| it.value_in(image).is_some()).map(|it| it.record(None));
        image.with_records(deletions).expect("any config of a known resource type can be deleted")
    }
}

impl fmt::Display for Withheld {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            ("SCRAM credentials", self.credentials_count),
            ("delegation tokens", self.tokens_count),
            ("sensitive configs", self.configs.len()),
        ];
        let present = counts.iter().filter(|(_, count)| *count > 0).map(|(kind, count)| format!("{kind}: {count}"));
        Vec::from_iter(present).join(", ").fmt(formatter)
    }
}

/// Whether a record sets or deletes something that [`withhold`] leaves out.
pub fn changes_secret(record: &Record, is_secret: IsSecret) -> bool {
    match record {
        Record::Metadata(MetadataRecord::Config(config)) => ConfigResourceType::from_code(config.resource_type)
            .is_some_and(|resource_type| is_secret(resource_type, &config.name)),
        Record::Metadata(
            MetadataRecord::UserScramCredential(_)
            | MetadataRecord::RemoveUserScramCredential(_)
            | MetadataRecord::DelegationToken(_)
            | MetadataRecord::RemoveDelegationToken(_),
        ) => true,
        _ => false,
    }
}

/// The image without its secrets, and what they were. None if it has no secret.
pub fn withhold(image: &Image, is_secret: IsSecret, unchanged_since_offset: i64) -> Option<(Image, Withheld)> {
    let mut configs = Vec::new();
    for (resource, entries) in &image.configs.by_resource {
        configs.extend(entries.keys().filter(|name| is_secret(resource.resource_type, name)).map(|name| ConfigName {
            resource_type: resource.resource_type as i8,
            resource_name: resource.resource_name.clone(),
            name: name.clone(),
        }));
    }
    let (credentials_count, tokens_count) = counts(image);
    if configs.is_empty() && credentials_count == 0 && tokens_count == 0 {
        return None;
    }
    let withheld = Withheld { configs, credentials_count, tokens_count, unchanged_since_offset };
    let mut public = withheld.remove_configs_from(image);
    public.security.scram.clear();
    public.security.delegation_tokens.clear();
    Some((public, withheld))
}

fn counts(image: &Image) -> (usize, usize) {
    (image.security.scram.len(), image.security.delegation_tokens.len())
}

/// The chosen image with its secrets, and their source if that is another one.
pub(crate) fn restore<'a>(choice: &Choice<'a>) -> Result<(Image, Option<&'a Source>), Refusal> {
    let Some(withheld) = &choice.metadata.withheld else { return Ok((choice.image.clone(), None)) };
    let of_this_log =
        || choice.branches[0].copies.iter().copied().filter(|(_, it)| it.log_id == choice.metadata.log_id);
    // Brokers at the same position have the same secrets, so any of them can vouch for a source.
    let answers = Vec::from_iter(of_this_log().filter(|(_, it)| it.position() == choice.metadata.position()));
    for (source, metadata) in of_this_log().filter(|(_, it)| it.withheld.is_none()) {
        if answers.iter().any(|(_, answer)| has_no_change_since(answer, metadata))
            && let Some(complete) = with_secrets_of(&metadata.image()?, withheld, &choice.image)
        {
            return Ok((complete, Some(source)));
        }
    }
    let (name, withheld) = (choice.source.name.clone(), withheld.clone());
    Err(match choice.source.backup.broker {
        Some(_) => Refusal::BrokerWithoutSecrets { broker_id: choice.source.backup.node_id, withheld },
        None => Refusal::FileWithoutSecrets { name, withheld },
    })
}

/// Whether a broker has seen no secret change between the end of `earlier` and its answer.
fn has_no_change_since(answer: &Metadata, earlier: &Metadata) -> bool {
    answer.withheld.as_ref().is_some_and(|withheld| {
        // The broker may have fetched a change that its answer does not have yet.
        let since_offset = withheld.unchanged_since_offset.min(answer.end_offset);
        (since_offset..=answer.end_offset).contains(&earlier.end_offset)
    })
}

/// None unless `source` has exactly what was withheld. Its other configs are ignored, because their topics may have been deleted.
fn with_secrets_of(source: &Image, withheld: &Withheld, public: &Image) -> Option<Image> {
    if counts(source) != (withheld.credentials_count, withheld.tokens_count) {
        return None;
    }
    let configs = withheld.configs.iter().map(|config| Some(config.record(Some(config.value_in(source)?.clone()))));
    let mut image = public.with_records(configs.collect::<Option<Vec<_>>>()?).ok()?;
    image.security.scram = source.security.scram.clone();
    image.security.delegation_tokens = source.security.delegation_tokens.clone();
    Some(image)
}
