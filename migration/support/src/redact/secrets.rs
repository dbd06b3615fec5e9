//! The secret values that settings contain, and the search for them. Pure.

use std::{collections::BTreeSet, ops::Range};

use aho_corasick::AhoCorasick;
use base64::{Engine as _, engine::general_purpose::STANDARD_NO_PAD};
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use super::{Setting, forms, keys};

/// A shorter secret would match all over a log.
const LENGTH_MIN: usize = 4;
/// A secret of this length is searched inside other words too, and encoded.
const DISTINCT_LENGTH: usize = 8;
/// Lower-case text up to this length may be an ordinary word.
const WORD_LENGTH_MAX: usize = 10;
/// Such as a line of a PEM block.
const LONG_WORD: usize = 32;
/// Keeps the time linear for text with many `=`.
const OPTION_LENGTH_MAX: usize = 4096;
/// The options of a login module that name somebody.
const NAME_OPTIONS: [&str; 3] = ["username", "principal", "serviceName"];

#[derive(Clone, Default)]
pub struct Secrets {
    certain: BTreeSet<String>,
    /// Values of keys that nobody knows, such as those of a plugin. Many are harmless.
    possible: BTreeSet<String>,
    /// The values of harmless keys.
    public: BTreeSet<String>,
}

impl Secrets {
    pub fn extend(&mut self, other: Secrets) {
        self.certain.extend(other.certain);
        self.possible.extend(other.possible);
        self.public.extend(other.public);
    }

    pub fn learn_setting(&mut self, setting: &Setting) {
        let Some(value) = &setting.value else { return };
        if setting.is_harmless() {
            return self.learn_public(value);
        }
        self.learn_hidden(&setting.key, value);
        // A node warns of an unknown key, and prints it. A word with a value, such as `username`, is a name.
        let is_name =
            keys::can_show_name(&setting.key, !value.is_empty()) || (is_word(&setting.key) && !value.is_empty());
        self.possible.extend((!is_name).then(|| setting.key.clone()));
    }

    pub fn learn_variable(&mut self, name: &str, value: &str) {
        if keys::is_harmless_variable(name) { self.learn_public(value) } else { self.learn_hidden(name, value) }
    }

    /// For the variables of an operator's shell, most of which have nothing to do with Kafka.
    pub fn learn_variable_if_secret(&mut self, name: &str, value: &str) {
        if keys::names_secret(name) && !keys::is_harmless_variable(name) {
            self.learn_hidden(name, value);
        }
    }

    fn learn_public(&mut self, value: &str) {
        self.learn_user_infos(value);
        let (meant, stray) = keys::split_off_stray_text(value);
        self.public.insert(meant.to_owned());
        self.possible.insert(stray.trim().to_owned());
    }

    fn learn_hidden(&mut self, name: &str, value: &str) {
        self.learn_value(name, value);
        self.learn_options(value);
    }

    fn learn_value(&mut self, name: &str, value: &str) {
        let set = if keys::names_secret(name) { &mut self.certain } else { &mut self.possible };
        let is_base64 = |word: &&str| word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte));
        let long_words = value.split_whitespace().filter(|word| word.len() >= LONG_WORD).filter(is_base64);
        set.extend(value.lines().map(str::trim).chain(long_words).map(str::to_owned));
    }

    /// Learns from each `NAME=VALUE` in JAAS text or in a command line.
    pub fn learn_options(&mut self, text: &str) {
        self.learn_user_infos(text);
        for (at, _) in text.match_indices('=') {
            let is_of_name = |c: char| c.is_alphanumeric() || "._-@".contains(c);
            let name = text[..at].trim_end().rsplit(|c| !is_of_name(c)).next().unwrap_or_default();
            let name = name.strip_prefix("-D").unwrap_or(name);
            if name.is_empty() || keys::is_harmless(name) || NAME_OPTIONS.iter().any(|it| name.ends_with(it)) {
                continue;
            }
            let rest = text[at + 1..].trim_start();
            for value in option_values(&rest[..rest.floor_char_boundary(OPTION_LENGTH_MAX)]) {
                self.learn_value(name, &value);
            }
        }
    }

    fn learn_user_infos(&mut self, text: &str) {
        for user_info in forms::user_infos(text).map(|range| &text[range]) {
            let password = user_info.split_once(':').map_or(user_info, |(_, password)| password);
            self.certain.extend([password.to_owned(), percent_decode_str(password).decode_utf8_lossy().into_owned()]);
        }
    }

    /// A possible secret counts unless it is short, a number, an IP address, a path, or a part of a harmless setting.
    pub(super) fn finder(&self) -> Finder {
        let is_likely = |value: &&String| {
            value.len() >= DISTINCT_LENGTH
                && value.contains(char::is_alphabetic)
                && !value.starts_with('/')
                && !self.public.iter().any(|public| public.contains(value.as_str()))
        };
        let values = self.certain.iter().chain(self.possible.iter().filter(is_likely));
        let patterns: BTreeSet<String> = values.flat_map(|value| spellings(value)).collect();
        Finder(AhoCorasick::new(patterns).expect("the settings are limited in size"))
    }
}

/// What the value at the start of this text may be.
fn option_values(text: &str) -> Vec<String> {
    let mut characters = text.chars();
    let Some(quote) = characters.next().filter(|c| "\"'".contains(*c)) else {
        let word = text.split_whitespace().next().unwrap_or_default();
        return [word, word.split([',', ';', '"', '\'']).next().unwrap_or_default()].map(str::to_owned).into();
    };
    let (mut written, mut meant) = (String::new(), String::new());
    while let Some(character) = characters.next().filter(|c| *c != quote && *c != '\n') {
        let escaped = if character == '\\' { characters.next() } else { None };
        written.extend([character].into_iter().chain(escaped));
        meant.push(escaped.unwrap_or(character));
    }
    vec![written, meant]
}

fn spellings(value: &str) -> Vec<String> {
    match value.len() {
        ..LENGTH_MIN => return Vec::new(),
        LENGTH_MIN..DISTINCT_LENGTH => return vec![value.to_owned()],
        _ => {}
    }
    let json = serde_json::Value::from(value).to_string();
    let mut all = vec![
        value.to_owned(),
        json[1..json.len() - 1].to_owned(),
        utf8_percent_encode(value, NON_ALPHANUMERIC).to_string(),
        hex::encode(value),
        hex::encode_upper(value),
    ];
    // Inside a longer text, the Base64 of a value depends on its position. These are its whole groups of three bytes in each case.
    for rest in (0..3).map(|skipped| &value.as_bytes()[skipped..]) {
        all.push(STANDARD_NO_PAD.encode(&rest[..rest.len() / 3 * 3]));
    }
    all
}

pub(super) struct Finder(AhoCorasick);

impl Finder {
    /// A secret that is short or may be in a dictionary counts only as a word of its own. Otherwise the password `kafka` would be hidden
    /// in every path and logger name, which would tell everybody what it is.
    pub(super) fn find(&self, line: &str) -> Vec<Range<usize>> {
        let found = self.0.find_overlapping_iter(line).map(|found| found.range());
        let stands_alone = |range: &Range<usize>| {
            !continues_word(line[..range.start].chars().rev()) && !continues_word(line[range.end..].chars())
        };
        let is_distinct = |text: &str| text.len() >= DISTINCT_LENGTH && !is_word(text);
        found.filter(|range| is_distinct(&line[range.clone()]) || stands_alone(range)).collect()
    }
}

fn is_word(text: &str) -> bool {
    text.len() <= WORD_LENGTH_MAX && text.bytes().all(|byte| byte.is_ascii_lowercase())
}

fn continues_word(mut characters: impl Iterator<Item = char>) -> bool {
    match characters.next() {
        Some('.' | '-' | '_' | '/') => characters.next().is_some_and(char::is_alphanumeric),
        first => first.is_some_and(char::is_alphanumeric),
    }
}
