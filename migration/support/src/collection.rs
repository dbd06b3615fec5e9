//! What one source has found and what it has missed, before and after the redaction.

use std::{fmt::Display, time::Duration};

use serde::{Deserialize, Serialize};

use crate::{
    limits::{FILE_BYTES_MAX, within},
    redact::{Content, Redacted, Redactor, Secrets},
};

/// Something that the bundle lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    pub what: String,
    pub cause: String,
}

/// The raw contents. They stay in the process that has read them.
#[derive(Default)]
pub struct Gathered {
    pub secrets: Secrets,
    files: Vec<(String, String, Content)>,
    gaps: Vec<Gap>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct File {
    /// Relative to the source's directory in the archive.
    pub name: String,
    /// The path, command or request that it comes from.
    pub origin: String,
    pub content: Redacted,
}

/// The redacted contents.
#[derive(Debug, Serialize, Deserialize)]
pub struct Collection {
    pub(crate) files: Vec<File>,
    pub(crate) gaps: Vec<Gap>,
}

impl Gathered {
    /// Also learns the secrets of settings and variables.
    pub fn add(&mut self, name: impl Into<String>, origin: impl Display, content: Content) {
        match &content {
            Content::Settings(groups) => {
                groups.iter().flat_map(|(_, settings)| settings).for_each(|it| self.secrets.learn_setting(it));
            }
            Content::Environment(variables) => {
                variables.iter().for_each(|(name, value)| self.secrets.learn_variable(name, value));
            }
            Content::Log(_) | Content::Text(_) | Content::Json(_) => {}
        }
        self.files.push((name.into(), origin.to_string(), content));
    }

    pub fn miss(&mut self, what: impl Display, cause: impl Display) {
        self.gaps.push(Gap { what: what.to_string(), cause: cause.to_string() });
    }

    /// Records the error as a gap.
    pub fn or_miss<T>(&mut self, what: impl Display, result: Result<T, impl Display>) -> Option<T> {
        result.map_err(|cause| self.miss(what, cause)).ok()
    }

    /// Runs a step that may hang.
    pub fn step(&mut self, what: &str, timeout: Duration, work: impl FnOnce(&mut Gathered) + Send + 'static) {
        let result = within(timeout, || {
            let mut part = Gathered::default();
            work(&mut part);
            part
        });
        if let Some(part) = self.or_miss(what, result) {
            self.extend(part);
        }
    }

    pub fn extend(&mut self, other: Gathered) {
        self.secrets.extend(other.secrets);
        self.files.extend(other.files);
        self.gaps.extend(other.gaps);
    }

    pub fn has_log(&self) -> bool {
        self.files.iter().any(|(.., content)| matches!(content, Content::Log(_)))
    }

    pub fn redact(self) -> Collection {
        let Gathered { secrets, files, mut gaps } = self;
        let redactor = Redactor::new(&secrets);
        let mut redacted = Vec::new();
        for (name, origin, mut content) in files {
            if let Content::Text(text) = &mut content
                && text.len() > FILE_BYTES_MAX
            {
                text.truncate(text[..text.floor_char_boundary(FILE_BYTES_MAX)].rfind('\n').map_or(0, |end| end + 1));
                gaps.push(Gap { what: format!("the end of {name}"), cause: too_large() });
            }
            redacted.push(File { name, origin: redactor.without_secrets(&origin), content: redactor.redact(content) });
        }
        let gap = |gap: Gap| Gap { what: redactor.without_secrets(&gap.what), cause: redactor.text(&gap.cause) };
        Collection { files: redacted, gaps: gaps.into_iter().map(gap).collect() }
    }
}

pub(crate) fn too_large() -> String {
    format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)
}

impl Collection {
    /// For a source that has given nothing.
    pub fn missing(what: impl Display, cause: impl Display) -> Collection {
        let mut gathered = Gathered::default();
        gathered.miss(what, cause);
        gathered.redact()
    }
}
