//! `sasl.kerberos.principal.to.local.rules`: the user that a principal is, as Kafka's KerberosShortNamer says.

use fancy_regex::Regex;

use crate::java_regex::{self, Case};

const GRAMMAR: &str = r"(?x) ^RULE: \[ (?<parts>\d+) : (?<format>[^\]]*) \] (\( (?<filter>[^)]*) \))?
    (s/ (?<from>[^/]*) / (?<to>[^/]*) / (?<all>g)?)? /? (?<case>[LU])? $";

#[derive(Debug)]
pub(super) struct LocalNames {
    /// None is DEFAULT: the first part of a principal of the default realm.
    rules: Vec<Option<Rule>>,
    default_realm: Option<String>,
}

#[derive(Debug)]
struct Rule {
    /// For principals with as many parts before the realm.
    n_parts: usize,
    /// `$0` is the realm, `$1` and `$2` are the parts.
    format: String,
    filter: Option<Regex>,
    /// What is replaced, by what, and how often.
    substitution: Option<(Regex, String, usize)>,
    case: Case,
}

impl LocalNames {
    pub(super) fn parse(text: &str, default_realm: Option<String>) -> Result<LocalNames, String> {
        let grammar = Regex::new(GRAMMAR).expect("it is a pattern");
        let rule = |text| (text != "DEFAULT").then(|| Rule::parse(text, &grammar)).transpose();
        Ok(LocalNames { rules: text.split(',').map(str::trim).map(rule).collect::<Result<_, _>>()?, default_realm })
    }

    /// By the first rule that applies. None if none does, or it leaves a `/` or an `@`.
    pub(super) fn of(&self, principal: &str) -> Option<String> {
        let (name, realm) = principal.split_once('@')?;
        let parts: Vec<&str> = [realm].into_iter().chain(name.split('/')).collect();
        if parts.len() > 3 || realm.contains(['/', '@']) {
            return None;
        }
        for rule in &self.rules {
            match rule {
                None if self.default_realm.as_deref() == Some(realm) => return Some(parts[1].to_owned()),
                // After an error, a later rule must not give the client another name.
                Some(rule) if rule.matches(&parts)? => {
                    return rule.apply(&parts).filter(|name| !name.contains(['/', '@']));
                }
                _ => {}
            }
        }
        None
    }
}

impl Rule {
    fn parse(text: &str, grammar: &Regex) -> Result<Rule, String> {
        let wrong = || format!("{text:?} is neither DEFAULT nor RULE:[n:format](pattern)s/pattern/replacement/");
        let found = grammar.captures(text).ok().flatten().ok_or_else(wrong)?;
        let given = |name| found.name(name).map(|part| part.as_str());
        let part = |name| given(name).unwrap_or_default();
        let n_parts = usize::from(part("parts").parse::<u8>().map_err(|_| wrong())?);
        if formatted(part("format"), &vec![""; n_parts + 1]).is_none() {
            return Err(format!("{text:?} may refer only to $0 to ${n_parts}"));
        }
        let times = given("all").map_or(1, |_| usize::MAX);
        let from = given("from").map(java_regex::compile).transpose().map_err(|error| error.to_string())?;
        Ok(Rule {
            n_parts,
            format: part("format").to_owned(),
            filter: given("filter").map(java_regex::compile_whole).transpose().map_err(|error| error.to_string())?,
            substitution: from.map(|from| (from, part("to").to_owned(), times)),
            case: java_regex::case(part("case")).0,
        })
    }

    /// None if the pattern cannot be evaluated.
    fn matches(&self, parts: &[&str]) -> Option<bool> {
        match &self.filter {
            _ if parts.len() != self.n_parts + 1 => Some(false),
            Some(filter) => filter.is_match(formatted(&self.format, parts)?.as_str()).ok(),
            None => Some(true),
        }
    }

    fn apply(&self, parts: &[&str]) -> Option<String> {
        let mut name = formatted(&self.format, parts)?;
        if let Some((from, to, times)) = &self.substitution {
            name = java_regex::replace(from, to, &name, *times)?;
        }
        Some((self.case)(&name))
    }
}

fn formatted(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        let (number, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        text.extend([parts.get(number.parse::<usize>().ok()?)?, rest]);
    }
    Some(text)
}
