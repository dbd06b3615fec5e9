//! Removes secrets and records from everything that goes into a bundle. Pure.
//!
//! **What it guarantees.** A bundle has no value of a setting or variable that is not known to be harmless. Its free text has no secret
//! that the node's settings contain, and none in a usual form. It has no record.
//!
//! **Why that holds.**
//!
//! 1. *Nothing bypasses it.* The archive takes only a [`Collection`](crate::collection::Collection), whose texts are [`Redacted`], and
//!    only a [`Redactor`] makes those. A host sends its collection in that form, so its secrets never leave it. There is no switch.
//! 2. *Only named files are read.* No source walks a directory, and none reads a segment or sends Fetch. Keystores, JAAS files, client
//!    files, start scripts, `state.json` and backups are never copied. Some are read, but only to learn their secrets.
//! 3. *Settings are written anew from their parsed form*, so no comment or odd syntax survives. `keys` shows a value only if its key is
//!    known to be harmless. A mistake in those tables therefore hides too much. An unknown key is hidden too, unless it looks like a
//!    config's name, because a password that has slipped onto its own line is parsed as a key.
//! 4. *Free text cannot have an allow-list*, so it has three independent defences. `log` drops the DEBUG and TRACE entries of every
//!    program but Kedge, because Apache Kafka and ZooKeeper's client print whole requests there. `secrets` finds each value that the
//!    settings contain or refer to, also encoded. `forms` finds what looks like a secret, a request or a record, and hides the rest of
//!    the line, because nobody can tell where a value ends. Shown settings and all strings of a JSON document pass the last two as well.
//!
//! **What it cannot do.** A secret that is in no setting, and that another program logs at INFO without a label, looks like any other
//! word. So does a secret that someone has made the name of a topic or a user.
//!
//! **What breaks if the order changes.** A source has to learn all its secrets before it redacts anything, which is why `Gathered` keeps
//! the raw contents until the end. Secrets and forms are both searched in the *original* line: after one had been replaced, the other
//! might not match, as with the password `password`. Text is cut to its size limit only between lines, because half a secret matches
//! nothing.

mod forms;
mod keys;
mod log;
mod secrets;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, ops::Range};

use kedge_config::{Entry, kraft::property_line};
use serde::{Deserialize, Serialize};
use serde_json::Value;

pub use self::secrets::Secrets;
use self::{forms::Forms, secrets::Finder};

/// What takes the place of a secret, as in Apache Kafka's logs.
pub const HIDDEN: &str = "[hidden]";

/// One setting of a file, a command line or a broker.
#[derive(Clone)]
pub struct Setting {
    pub key: String,
    /// None if a broker has withheld it.
    pub value: Option<String>,
    /// What its source knows beyond Kafka's and Kedge's tables.
    pub verdict: Verdict,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    ByKey,
    Harmless,
    Hidden,
}

impl Setting {
    pub fn new(key: impl Into<String>, value: impl Into<String>) -> Setting {
        Setting { key: key.into(), value: Some(value.into()), verdict: Verdict::ByKey }
    }

    /// A stray backslash joins the next setting to a harmless value.
    pub fn of_entry(entry: &Entry) -> Setting {
        let has_joined_setting = !entry.joined.is_empty()
            && (entry.value.contains('=') || entry.joined.iter().any(|start| keys::names_secret(start)));
        let verdict = if has_joined_setting { Verdict::Hidden } else { Verdict::ByKey };
        Setting { verdict, ..Setting::new(entry.key.trim(), entry.value.trim()) }
    }

    pub fn is_harmless(&self) -> bool {
        self.verdict == Verdict::Harmless || (self.verdict == Verdict::ByKey && keys::is_harmless(&self.key))
    }
}

/// The end of a log, in whole lines.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Tail {
    pub text: String,
    /// It may begin in the middle of an entry.
    pub is_cut: bool,
}

/// What a source has read. It may contain secrets, so it has no `Debug`.
pub enum Content {
    /// Groups of settings, each with a heading or an empty one.
    Settings(Vec<(String, Vec<Setting>)>),
    Environment(BTreeMap<String, String>),
    Log(Tail),
    Text(String),
    Json(Value),
}

/// The content of a file of the bundle.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Redacted(Form);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Form {
    Text(String),
    Json(Value),
}

impl Redacted {
    pub fn is_json(&self) -> bool {
        matches!(self.0, Form::Json(_))
    }

    pub fn into_text(self) -> String {
        match self.0 {
            Form::Text(text) => text,
            Form::Json(document) => format!("{document:#}\n"),
        }
    }
}

pub struct Redactor {
    finder: Finder,
}

impl Redactor {
    pub fn new(secrets: &Secrets) -> Redactor {
        Redactor { finder: secrets.finder() }
    }

    pub fn redact(&self, content: Content) -> Redacted {
        Redacted(match content {
            Content::Settings(groups) => Form::Text(self.settings(&groups)),
            Content::Environment(variables) => {
                Form::Text(variables.iter().map(|(name, value)| self.variable(name, value)).collect())
            }
            Content::Log(tail) => Form::Text(self.text(&log::without_debug_entries(&tail))),
            Content::Text(text) => Form::Text(self.text(&text)),
            Content::Json(document) => Form::Json(map_strings(document, &|text| self.text(text))),
        })
    }

    /// Also removes this redactor's secrets from what another one has redacted.
    pub fn redact_again(&self, redacted: Redacted) -> Redacted {
        Redacted(match redacted.0 {
            Form::Text(text) => Form::Text(self.without_secrets(&text)),
            Form::Json(document) => Form::Json(map_strings(document, &|text| self.without_secrets(text))),
        })
    }

    pub fn text(&self, text: &str) -> String {
        let mut forms = Forms::default();
        map_lines(text, |line| [forms.find(line), self.finder.find(line)].concat())
    }

    /// For names and paths, which the forms would mistake for labels.
    pub fn without_secrets(&self, text: &str) -> String {
        map_lines(text, |line| self.finder.find(line))
    }

    fn settings(&self, groups: &[(String, Vec<Setting>)]) -> String {
        let mut text = String::new();
        for (heading, settings) in groups {
            if !heading.is_empty() {
                text += &format!("# {}\n", self.without_secrets(heading).escape_debug());
            }
            text.extend(settings.iter().map(|setting| self.setting(setting)));
        }
        text
    }

    fn setting(&self, setting: &Setting) -> String {
        let value = match setting.value.as_deref() {
            Some(value) if setting.is_harmless() => match keys::split_off_stray_text(value) {
                (meant, "") => self.text(meant),
                (meant, _) => self.text(meant) + HIDDEN,
            },
            value if !keys::can_show_name(&setting.key, value != Some("")) => {
                return "# A line with an unknown key is hidden.\n".to_owned();
            }
            Some("") => String::new(),
            _ => HIDDEN.to_owned(),
        };
        property_line(&self.without_secrets(&setting.key), &value)
    }

    fn variable(&self, name: &str, value: &str) -> String {
        let value = if keys::is_harmless_variable(name) { self.text(value) } else { HIDDEN.to_owned() };
        property_line(&self.without_secrets(name), &value)
    }
}

/// Replaces the ranges that `find` returns for each line. They may overlap.
fn map_lines(text: &str, mut find: impl FnMut(&str) -> Vec<Range<usize>>) -> String {
    let mut result = String::with_capacity(text.len());
    for whole in text.split_inclusive('\n') {
        let mut ranges = find(whole.trim_end_matches(['\r', '\n']));
        ranges.retain(|range| !range.is_empty());
        ranges.sort_by_key(|range| range.start);
        let mut hidden_to: Option<usize> = None;
        for range in ranges {
            let (start, end) = (whole.floor_char_boundary(range.start), whole.ceil_char_boundary(range.end));
            if hidden_to.is_none_or(|position| start > position) {
                result += &whole[hidden_to.unwrap_or(0)..start];
                result += HIDDEN;
            }
            hidden_to = hidden_to.max(Some(end));
        }
        result += &whole[hidden_to.unwrap_or(0)..];
    }
    result
}

/// Changes all strings of a document. A member that is named like a secret loses its value, unless that is a number, a flag or null.
fn map_strings(document: Value, change: &dyn Fn(&str) -> String) -> Value {
    let member = |(name, value): (String, Value)| match value {
        Value::String(_) | Value::Array(_) | Value::Object(_) if forms::is_label(&name) => (name, HIDDEN.into()),
        _ => (change(&name), map_strings(value, change)),
    };
    match document {
        Value::String(text) => change(&text).into(),
        Value::Array(items) => items.into_iter().map(|item| map_strings(item, change)).collect(),
        Value::Object(members) => Value::Object(members.into_iter().map(member).collect()),
        other => other,
    }
}
