//! What becomes of each line of a file and of each `--override`, for `--check-config`.

use std::collections::BTreeMap;
use std::fmt;

use super::{
    Effect, Entry, Properties, Warning, is_sensitive,
    key_spec::check_kind,
    keys::{effect, key_spec},
    likely_mistakes, old_spellings,
    properties::trim,
    providers::{self, Sources},
    security_audit::{Finding, SecurityAudit, is_restriction},
    warning::elsewhere,
};

/// What becomes of a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It does what it does in Kafka.
    Honoured,
    /// It secures the controller listener, which this broker opens once it is a voter.
    OnceVoter,
    /// A key of a former release, read as today's.
    Translated {
        /// Today's key and its value.
        to: String,
    },
    /// Something else in the file, or an override, wins over it or leaves it without a use.
    NotUsed {
        /// The reason.
        why: String,
    },
    /// Accepted; it has no meaning here, and why.
    NoEffect(&'static str),
    /// Accepted; what it configures is missing here.
    NotYet(&'static str),
    /// Neither Kafka nor Kedge has such a key. Perhaps this one was meant.
    Unknown(Option<&'static str>),
    /// The node does not start with it, and why.
    Refused(String),
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Verdict::Honoured => f.write_str("honoured"),
            Verdict::OnceVoter => f.write_str("honoured once this broker is a voter"),
            Verdict::Translated { to } => write!(f, "translated to {to}"),
            Verdict::NotUsed { why } => write!(f, "not used: {why}"),
            Verdict::NoEffect(why) => write!(f, "accepted without effect: {why}"),
            Verdict::NotYet(why) => write!(f, "not yet honoured: {why}"),
            Verdict::Unknown(None) => f.write_str("unknown: ignored with a warning"),
            Verdict::Unknown(Some(meant)) => write!(f, "unknown: ignored with a warning; did you mean {meant}?"),
            Verdict::Refused(why) => write!(f, "refused: {why}"),
        }
    }
}

/// One line of a file, or one override, and what becomes of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JudgedLine {
    /// Line of the file, from 1; None for an override.
    pub line: Option<usize>,
    /// The key, trimmed.
    pub key: String,
    /// Its value, trimmed; hidden if it may be a password.
    pub value: String,
    /// What becomes of it.
    pub verdict: Verdict,
    /// What an operator should look at, though the node starts.
    pub likely_mistake: Option<String>,
}

/// Keys that are not looked at while one of the others is set.
pub(super) const WEAKER: &[(&str, &[&str])] = &[
    ("log.dir", &["log.dirs"]),
    ("log.retention.minutes", &["log.retention.ms"]),
    ("log.retention.hours", &["log.retention.ms", "log.retention.minutes"]),
    ("log.roll.hours", &["log.roll.ms"]),
];

/// Judges a file and its overrides line by line, in their order. Contradictions between keys are not looked at.
pub fn judge_lines(properties: &Properties, overrides: &[(String, String)]) -> Vec<JudgedLine> {
    let from_file = properties.entries().iter().map(|entry| (Some(entry.line), &entry.key, &entry.value));
    let given: Vec<(Option<usize>, &str, &str)> = from_file
        .chain(overrides.iter().map(|(key, value)| (None, key, value)))
        .map(|(line, key, value)| (line, trim(key), trim(value)))
        .collect();
    let values = given.iter().map(|(_, key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let context = Context::new(values);
    let lines = given.iter().enumerate().map(|(place, (line, key, value))| {
        let repeated = given[place + 1..].iter().rfind(|(_, later, _)| later == key);
        let swallowed = properties.entries().get(place).and_then(swallowed_secret);
        let is_hidden = is_sensitive(key) || swallowed.is_some() || is_piece_of_jaas(key, value);
        let swallowed = swallowed.or_else(|| swallowed_restriction(properties.entries().get(place)?, &context.values));
        let verdict = match repeated {
            Some((Some(line), ..)) => Verdict::NotUsed { why: format!("line {line} sets the key again") },
            Some((None, ..)) => Verdict::NotUsed { why: "an --override sets the key".to_owned() },
            None => swallowed.map_or_else(|| context.verdict(key, value), Verdict::Refused),
        };
        let is_used = !matches!(verdict, Verdict::NotUsed { .. } | Verdict::Refused(_));
        let likely_mistake = || match (context.values.get(*key), properties.entries().get(place)) {
            // What a provider has filled in is no template.
            (Some(filled), _) if filled != value => likely_mistakes::of_value(key, filled),
            (_, Some(entry)) => likely_mistakes::of_entry(entry),
            (_, None) => likely_mistakes::of_value(key, value),
        };
        let finding = context.audit.as_ref().filter(|_| repeated.is_none()).and_then(|audit| audit.finding(key));
        let likely_mistake = match finding {
            Some(Finding::Ignored(why)) => Some(format!("ignored: {why}")),
            Some(Finding::Partial(why)) => Some(why),
            // Its line may still have taken in the next one.
            Some(Finding::Unused(_)) if !matches!(verdict, Verdict::Refused(_)) => likely_mistake(),
            _ => is_used.then(likely_mistake).flatten(),
        };
        let value = if is_hidden { "[hidden]" } else { *value };
        JudgedLine { line: *line, key: (*key).to_owned(), value: value.to_owned(), verdict, likely_mistake }
    });
    lines.collect()
}

/// Why a line is refused that has taken in the next one, a secret's: every message about its value would print the secret.
pub(super) fn swallowed_secret(entry: &Entry) -> Option<String> {
    let next = entry.joined.iter().find(|next| effect(next).is_some() && is_sensitive(next))?;
    (!is_sensitive(trim(&entry.key))).then(|| likely_mistakes::swallowed(next))
}

/// Why a line is refused that has taken in a security setting which no other line gives.
pub(super) fn swallowed_restriction(entry: &Entry, values: &BTreeMap<String, String>) -> Option<String> {
    // Login modules have `ssl.*` options of their own.
    if entry.key.contains("jaas.config") {
        return None;
    }
    let lost = entry.joined.iter().find(|next| is_restriction(next) && !values.contains_key(*next))?;
    Some(likely_mistakes::swallowed(lost))
}

/// A JAAS text over several lines falls apart into unknown keys where backslashes are missing.
fn is_piece_of_jaas(key: &str, value: &str) -> bool {
    effect(key).is_none() && (key.contains("user_") || value.contains("user_") || is_sensitive(value))
}

/// All keys given, for what one key does to another.
struct Context {
    /// Keys in today's spelling.
    values: BTreeMap<String, String>,
    /// What became of old spellings.
    translations: Vec<Warning>,
    /// Why old spellings cannot be translated, and which.
    refused: Option<super::ConfigError>,
    audit: Option<SecurityAudit>,
}

impl Context {
    fn new(mut values: BTreeMap<String, String>) -> Context {
        let mut translations = Vec::new();
        let refused = providers::resolve(&mut values, Sources::LOCAL).err();
        let refused = refused.or_else(|| old_spellings::translate(&mut values, &mut translations).err());
        Context { audit: SecurityAudit::new(&values), values, translations, refused }
    }

    fn verdict(&self, key: &str, value: &str) -> Verdict {
        if let Some(error) = self.refused.as_ref().filter(|error| error.key == key) {
            return Verdict::Refused(error.problem.clone());
        }
        for translation in &self.translations {
            match translation {
                Warning::Translated { old, new, value } if old.split(", ").any(|old| old == key) => {
                    return Verdict::Translated { to: format!("{new}={value}") };
                }
                Warning::Superseded { old, new } if old.split(", ").any(|old| old == key) => {
                    return Verdict::NotUsed {
                        why: format!("this is an old spelling, and {new} is set{}", elsewhere(old, new)),
                    };
                }
                Warning::NoEffect { key: old, why, .. } if old == key => return Verdict::NoEffect(why),
                _ => {}
            }
        }
        let stronger = WEAKER.iter().filter(|(weaker, _)| *weaker == key).flat_map(|(_, stronger)| *stronger);
        if let Some(winner) = stronger.copied().find(|stronger| self.values.contains_key(*stronger)) {
            return Verdict::NotUsed { why: format!("{winner} is set") };
        }
        judge(key, self.values.get(key).map_or(value, String::as_str), self.audit.as_ref())
    }
}

/// What becomes of one key, old spellings aside.
pub(super) fn judge(key: &str, value: &str, audit: Option<&SecurityAudit>) -> Verdict {
    let spec = key_spec(key);
    if let Some(Err(problem)) = spec.map(|spec| check_kind(spec.kind, value)) {
        return Verdict::Refused(problem);
    }
    match audit.and_then(|audit| audit.finding(key)) {
        Some(Finding::Refused(why)) => return Verdict::Refused(why),
        Some(Finding::Unused(why)) => return Verdict::NotUsed { why },
        Some(Finding::Ignored(_)) => return Verdict::NotUsed { why: "nothing reads it".to_owned() },
        Some(Finding::OnceVoter) => return Verdict::OnceVoter,
        Some(Finding::Partial(_)) | None => {}
    }
    match effect(key) {
        None => Verdict::Unknown(likely_mistakes::meant(key)),
        Some(Effect::Refused(why)) if !is_default(key, value) => Verdict::Refused(why.to_owned()),
        Some(Effect::Later(why)) => Verdict::NotYet(why),
        Some(Effect::NoEffect(why)) => Verdict::NoEffect(why),
        Some(Effect::Honoured | Effect::Refused(_)) => Verdict::Honoured,
    }
}

/// The defaults of `principal.builder.class` in all releases of Kafka. They give the same principals.
const DEFAULT_PRINCIPAL_BUILDERS: [&str; 3] = [
    "",
    "org.apache.kafka.common.security.auth.DefaultPrincipalBuilder",
    "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder",
];

/// Whether a value is what the key has anyway.
pub(super) fn is_default(key: &str, value: &str) -> bool {
    if key.ends_with("principal.builder.class") {
        return DEFAULT_PRINCIPAL_BUILDERS.contains(&value);
    }
    key_spec(key).is_some_and(|spec| spec.default.unwrap_or_default().eq_ignore_ascii_case(value))
}
