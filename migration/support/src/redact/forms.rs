//! Finds what looks like a secret, a request or a record in free text. Pure.

use std::{ops::Range, sync::LazyLock};

use regex_automata::{meta::Regex, util::syntax};

use super::keys;

/// How the name of a secret ends.
const LABEL: &str = r"(?i:passw(?:or)?ds?|passphrase|(?:\b|_|store|key)pass|[._-]pwd|secret|credentials?|token|hmac|salt
    |authorization|jaas[._-]?config|auth[._-]?bytes|user[._-]info
    |(?:secret|private|api|access|account|stored|server|master|keystore|signing|license)[._-]?key)";

/// The rest of the line behind each of these is hidden.
const STARTS: [&str; 15] = [
    // The users of the PLAIN login module.
    r"\buser_[^\s=]+\s*=",
    r"\b(?:Bearer|Basic)\s",
    // The query of a URL may be a signature.
    r"https?://[^\s?]*\?",
    // The znode of a SCRAM user, and the ACL of a ZooKeeper digest login.
    r"SCRAM-SHA-\d+\x22?\s*(?:=|->|:\s*\x22)",
    r"\bdigest[,:]",
    // Apache Kafka prints a request whose handling has failed.
    r"(?:Request|Response)Data\(",
    r"\bbody=",
    r"Completed\ request:",
    r"handling\ request:?\ \{",
    // It prints the dynamic configs that it applies, including those of plugins.
    r"with\ (?:config|new\ configuration\ ?):",
    r"set\ configuration\ \S+\ to\ ",
    // Records of topics, and those of the metadata that have secrets.
    r"\b(?:Default|Simple|Legacy|Producer|Consumer|Config|UserScramCredential|DelegationToken)?Record\ ?[({]",
    // The parsers of SASL messages and of JAAS text quote what they reject.
    r"message\ format:",
    r"(?:control\ flag|specified\ for\ key)\ '",
    r"expected\ \[[^\]]*\],\ (?:found|read)",
];

/// Only the match itself is hidden: a JSON Web Token, padded Base64 of at least 30 bytes, and a line from the middle of a PEM block.
const SPANS: [&str; 3] = [r"eyJ[\w-]{8,}\.[\w.-]+", r"[A-Za-z0-9+/]{40,}=+", r"^\s*[A-Za-z0-9+/]{64}\s*$"];

/// The patterns ignore blanks, and match bytes.
pub(super) fn compile(patterns: &[&str]) -> Regex {
    let syntax = syntax::Config::new().unicode(false).utf8(false).ignore_whitespace(true);
    Regex::builder().syntax(syntax).build_many(patterns).expect("the patterns are valid")
}

static ENDS_WITH_LABEL: LazyLock<Regex> = LazyLock::new(|| compile(&[&format!("{LABEL}$")]));
/// A name that contains a label, before `=`.
static ASSIGNMENT: LazyLock<Regex> = LazyLock::new(|| compile(&[&format!(r"[\w.-]*{LABEL}[\w.-]*[\x22'\\]*\s*=")]));
static START: LazyLock<Regex> = LazyLock::new(|| {
    let labelled = format!(r"{LABEL}[\x22'\\]*\s*(?::|->)");
    let option = format!(r"(?:^|\s)--?[\w.-]*{LABEL}\s");
    compile(&[&STARTS[..], &[labelled.as_str(), option.as_str()]].concat())
});
static SPAN: LazyLock<Regex> = LazyLock::new(|| compile(&SPANS));
static USER_INFO: LazyLock<Regex> = LazyLock::new(|| compile(&[r"://\S*@"]));
static LOGIN_MODULE: LazyLock<Regex> =
    LazyLock::new(|| compile(&[r"LoginModule\s+(?i:required|requisite|sufficient|optional)"]));
static JAAS_OPTION: LazyLock<Regex> = LazyLock::new(|| compile(&[r"^\s*[\w.@$-]+\s*="]));
/// A line of Apache Kafka's list of all its configs, or of a plugin's.
static LISTED_CONFIG: LazyLock<Regex> = LazyLock::new(|| compile(&[r"^\t[\w.-]+\ =\ "]));

pub(super) fn is_label(name: &str) -> bool {
    ENDS_WITH_LABEL.is_match(name)
}

/// The `user:password` of each URL.
pub(super) fn user_infos(line: &str) -> impl Iterator<Item = Range<usize>> {
    USER_INFO.find_iter(line).map(|found| found.start() + "://".len()..found.end() - "@".len())
}

/// Reads the lines of one text in order, because a secret can go on in the next line.
#[derive(Default)]
pub(super) struct Forms {
    is_in_pem: bool,
    is_in_login_module: bool,
    is_in_value: bool,
}

impl Forms {
    pub(super) fn find(&mut self, line: &str) -> Vec<Range<usize>> {
        let login_module = LOGIN_MODULE.find(line).map(|found| found.end());
        let is_jaas_option = self.is_in_login_module && JAAS_OPTION.is_match(line);
        let pem = line.find("-----BEGIN");
        let is_all_hidden = self.is_in_pem || self.is_in_value || is_jaas_option || is_binary(line);
        let labelled = [START.find(line).map(|found| found.end()), assignment(line), listed_config(line)];
        let labelled = labelled.into_iter().flatten().min();
        let start = [is_all_hidden.then_some(0), labelled, login_module, pem].into_iter().flatten().min();

        self.is_in_pem = (self.is_in_pem || pem.is_some()) && line.rfind("-----END") <= line.rfind("-----BEGIN");
        self.is_in_login_module = (login_module.is_some() || is_jaas_option) && !line.trim_end().ends_with(';');
        self.is_in_value = (start.is_some() && line.ends_with('\\'))
            || labelled.is_some_and(|start| ["", "|", ">"].contains(&line[start..].trim()) && !line.starts_with('\t'));

        // The blank behind a label stays.
        let rest = start.map(|start| line.len() - line[start..].trim_start().len()..line.len());
        SPAN.find_iter(line).map(|found| found.range()).chain(user_infos(line)).chain(rest).collect()
    }
}

/// Such a line has raw bytes of a request or a record.
fn is_binary(line: &str) -> bool {
    line.bytes().any(|byte| byte < b' ' && !b"\t\r\x1b".contains(&byte))
}

fn assignment(line: &str) -> Option<usize> {
    let name = |range: Range<usize>| line[range].trim_end_matches(|c: char| !c.is_ascii_alphanumeric());
    ASSIGNMENT.find_iter(line).find(|found| !keys::is_harmless(name(found.range()))).map(|found| found.end())
}

/// The rule for settings applies. Numbers and flags stay, because later releases of Kafka have many such keys.
fn listed_config(line: &str) -> Option<usize> {
    let (key, value) = line.split_at(LISTED_CONFIG.find(line)?.end());
    let is_plain = ["null", "true", "false"].contains(&value) || value.parse::<f64>().is_ok();
    (!is_plain && !keys::is_harmless(key.trim_matches(['\t', ' ', '=']))).then_some(key.len())
}
