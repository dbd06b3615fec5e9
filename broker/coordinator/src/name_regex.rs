//! A client's regular expression for topics or transactional IDs: RE2/J's syntax, matched against the bytes of a whole name.
//!
//! The work for each character is bounded. A small expression runs as a
//! lazy DFA, which at worst visits each of its NFA states. A large one, such as a list of names, is accepted only if its full DFA is small.

use regex_automata::{
    Anchored, Input,
    dfa::{Automaton, StartKind, dense},
    hybrid,
    nfa::thompson,
    util::syntax,
};

/// Memory for each step of compiling an expression.
const MEMORY_BYTES_MAX: usize = 1 << 20;
/// NFA states of an expression that runs as a lazy DFA.
const LAZY_STATES_MAX: usize = 2_048;

/// Why an expression is refused. Its text is one line for the client.
#[derive(Debug, thiserror::Error)]
pub enum RegexError {
    /// The parser's complaint.
    #[error("{0}")]
    Syntax(String),
    /// It exceeds the limits.
    #[error("the regular expression needs more than 1 MiB of memory")]
    TooLarge,
}

/// A compiled expression.
#[derive(Debug)]
pub(crate) enum NameRegex {
    /// A small expression.
    Lazy(Box<hybrid::dfa::DFA>, Box<hybrid::dfa::Cache>),
    /// A large one.
    Full(Box<dense::DFA<Vec<u32>>>),
}

impl NameRegex {
    /// Compiles an expression, within the limits.
    pub(crate) fn new(pattern: &str) -> Result<NameRegex, RegexError> {
        let pattern = translate(pattern);
        let ascii = syntax::Config::new().unicode(false).utf8(false).octal(true);
        let limit = Some(MEMORY_BYTES_MAX);
        // Parsed by itself first, because `a)|(b` would be valid inside a group. The error's other lines quote the pattern.
        syntax::parse_with(&pattern, &ascii)
            .map_err(|error| RegexError::Syntax(error.to_string().lines().last().unwrap_or_default().to_owned()))?;
        let nfa = thompson::Compiler::new()
            .configure(
                thompson::Config::new().utf8(false).which_captures(thompson::WhichCaptures::None).nfa_size_limit(limit),
            )
            .syntax(ascii)
            .build(&format!("(?:{pattern})$"))
            .map_err(|_| RegexError::TooLarge)?;
        if nfa.states().len() <= LAZY_STATES_MAX {
            let dfa = hybrid::dfa::Builder::new().build_from_nfa(nfa).map_err(|_| RegexError::TooLarge)?;
            let cache = dfa.create_cache();
            return Ok(NameRegex::Lazy(Box::new(dfa), Box::new(cache)));
        }
        let config =
            dense::Config::new().start_kind(StartKind::Anchored).dfa_size_limit(limit).determinize_size_limit(limit);
        let dfa = dense::Builder::new().configure(config).build_from_nfa(&nfa).map_err(|_| RegexError::TooLarge)?;
        Ok(NameRegex::Full(Box::new(dfa)))
    }

    /// Whether the whole name matches.
    pub(crate) fn matches(&mut self, name: &str) -> bool {
        let input = Input::new(name).anchored(Anchored::Yes);
        // A search cannot fail: there are no quit bytes, and the lazy DFA may clear its cache any number of times.
        let found = match self {
            NameRegex::Lazy(dfa, cache) => dfa.try_search_fwd(cache, &input),
            NameRegex::Full(dfa) => dfa.try_search_fwd(&input),
        };
        matches!(found, Ok(Some(_)))
    }
}

/// Rewrites what RE2/J reads differently from `regex-syntax`. Syntax errors are left for the parser to report.
fn translate(pattern: &str) -> String {
    let mut translator = Translator { rest: pattern, out: String::new() };
    while !translator.rest.is_empty() {
        translator.item();
    }
    translator.out
}

struct Translator<'a> {
    rest: &'a str,
    out: String,
}

impl Translator<'_> {
    fn skip(&mut self, prefix: &str) -> bool {
        self.rest.strip_prefix(prefix).inspect(|rest| self.rest = rest).is_some()
    }

    fn next_char(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = &self.rest[character.len_utf8()..];
        Some(character)
    }

    fn copy(&mut self, length: usize) {
        self.out.push_str(&self.rest[..length]);
        self.rest = &self.rest[length..];
    }

    /// DEL stands in for every character outside ASCII: no topic name contains either.
    fn literal(&mut self, character: char) {
        self.out += &format!(r"\x{:02X}", u32::from(character).min(0x7f));
    }

    fn item(&mut self) {
        if self.skip(r"\Q") {
            let (quoted, rest) = self.rest.split_once(r"\E").unwrap_or((self.rest, ""));
            quoted.chars().for_each(|character| self.literal(character));
            self.rest = rest;
            return;
        }
        match self.next_char() {
            Some('\\') => self.escape(),
            Some('[') => self.class(),
            Some('{') if !is_repetition(self.rest) => self.literal('{'),
            character => self.out.extend(character),
        }
    }

    /// Translates what follows a backslash.
    fn escape(&mut self) {
        if let Some((class, rest)) = unicode_class(self.rest) {
            self.out += &class;
            self.rest = rest;
            return;
        }
        let length = match self.rest.as_bytes() {
            [b'x' | b'p' | b'P', b'{', ..] => self.rest.find('}').map_or(self.rest.len(), |end| end + 1),
            [b'x', high, low, ..] if high.is_ascii() && low.is_ascii() => 3,
            [b'0'..=b'7', b'0'..=b'7', b'0'..=b'7', ..] => 3,
            [b'0'..=b'7', b'0'..=b'7', ..] => 2,
            // A backreference, which RE2/J refuses. The parser would read it as octal, but it refuses this one.
            [b'1'..=b'7', ..] => return self.out.push_str(r"\9"),
            [letter, ..] if letter.is_ascii_alphanumeric() => 1,
            _ => match self.next_char() {
                Some(character) => return self.literal(character),
                None => 0,
            },
        };
        self.out.push('\\');
        self.copy(length);
    }

    /// Translates what follows `[`. RE2/J has no nested classes or set operations, and a dash that forms no range is a literal.
    fn class(&mut self) {
        let opening = if self.skip("^") { "[^" } else { "[" };
        self.out += opening;
        while !self.rest.is_empty() {
            if let Some(length) = posix_class_length(self.rest) {
                self.copy(length);
            } else {
                let is_set = matches!(self.rest.as_bytes(), [b'\\', letter, ..] if b"dDsSwWpP".contains(letter));
                self.class_member();
                if !is_set && !self.rest.starts_with("-]") && self.skip("-") {
                    self.out.push('-');
                    self.class_member();
                }
            }
            if self.skip("]") {
                return self.out.push(']');
            }
        }
    }

    fn class_member(&mut self) {
        match self.next_char() {
            Some('\\') => self.escape(),
            Some(character) => self.literal(character),
            None => {}
        }
    }
}

/// Whether the text after `{` is `n}`, `n,}` or `n,m}`.
fn is_repetition(text: &str) -> bool {
    let is_digit = |character: char| character.is_ascii_digit();
    let rest = text.trim_start_matches(is_digit);
    text.starts_with(is_digit) && rest.strip_prefix(',').unwrap_or(rest).trim_start_matches(is_digit).starts_with('}')
}

/// The length of a leading class such as `[:alpha:]`.
fn posix_class_length(text: &str) -> Option<usize> {
    let rest = text.strip_prefix("[:")?.trim_start_matches(|it: char| it == '^' || it.is_ascii_lowercase());
    Some(text.len() - rest.strip_prefix(":]")?.len())
}

/// A leading Unicode class such as `pL` or `P{^Lu}`, reduced to the characters of topic names, and the text after it.
fn unicode_class(text: &str) -> Option<(String, &str)> {
    let rest = text.strip_prefix(['p', 'P'])?;
    let (name, rest) = match rest.strip_prefix('{') {
        Some(braced) => braced.split_once('}')?,
        None => rest.split_at_checked(1)?,
    };
    let members = match name.strip_prefix('^').unwrap_or(name) {
        "Any" => "[:ascii:]",
        "Common" => r"0-9._\-",
        "L" | "Latin" => "A-Za-z",
        "Lu" => "A-Z",
        "Ll" => "a-z",
        "N" | "Nd" => "0-9",
        "P" => r"._\-",
        "Pc" => "_",
        "Pd" => r"\-",
        "Po" => ".",
        "C" | "Cc" | "Cf" | "Co" | "Cs" | "Lm" | "Lo" | "Lt" | "M" | "Mc" | "Me" | "Mn" | "Nl" | "No" | "Pe" | "Pf"
        | "Pi" | "Ps" | "S" | "Sc" | "Sk" | "Sm" | "So" | "Z" | "Zl" | "Zp" | "Zs" => r"\x7F",
        _ => return None,
    };
    let negation = if text.starts_with('P') == name.starts_with('^') { "" } else { "^" };
    Some((format!("[{negation}{members}]"), rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_matches(pattern: &str, matching: &str, other: &str) {
        let mut regex = NameRegex::new(pattern).unwrap_or_else(|error| panic!("{pattern}: {error}"));
        assert!(regex.matches(matching), "{pattern} {matching}");
        assert!(!regex.matches(other), "{pattern} {other}");
    }

    #[test]
    fn whole_names_are_matched() {
        let mut regex = NameRegex::new(r"(^a\w*)|b|bc").unwrap();
        assert_eq!(
            ["a", "a_1", "a-1", "b", "bc", "cb"].map(|name| regex.matches(name)),
            [true, true, false, true, true, false]
        );
        let names: Vec<String> = (0..100).map(|number| format!("{number}-the-events-of-some-service")).collect();
        assert_matches(&names.join("|"), &names[42], "42");
    }

    #[test]
    fn expressions_with_an_exponential_dfa_are_accepted() {
        assert_matches(".*orders.*|.*payments.*|.*users.*|.*audit.*|.*billing.*", "eu-audit-1", "audi");
        assert_matches(".*(?:orders-.*-v1|payments-.*-v1|users-.*-v1|audit-.*-v1).*", "users-eu-v1", "users-v1");
        assert_matches(".*-[a-z0-9-]{20,36}", "a-01234567890123456789", "a-0123");
        assert_matches(r".*\..{1,20}", "a.b", "a.");
        let alternatives: Vec<String> = (0..100).map(|number| format!(".*service{number}-.*")).collect();
        assert_matches(&alternatives.join("|"), "eu.service99-a", "service100-");
    }

    #[test]
    fn the_syntax_is_that_of_re2j() {
        assert_matches(r"\Qa.b\E.*", "a.b1", "axb1");
        assert_matches(r"\Qa.", "a.", "ab");
        assert_matches(r"\pL+\PL[\p{Lu}\pN]\p{^Ll}", "ab-1A", "ab-aA");
        assert_matches(r"a[\w-.]b", "a-b", "ab");
        assert_matches(r"[.-][--.][^]a-c]", "-.d", "-.b");
        assert_matches("[a&&b][[a][[:digit:]é]", "ba1", "baa");
        assert_matches("a{|b{,2}|c{2}|é", "cc", "b");
        assert_matches(r"\x61\x{62}[\x63-\144]\_|\<a", "abd_", "a");
        assert_matches("(?i)(?P<name>[a-c])", "B", "d");
    }

    #[test]
    fn invalid_and_oversized_expressions_are_refused() {
        assert_eq!(NameRegex::new("a)|(b").unwrap_err().to_string(), "error: unopened group");
        assert!(matches!(NameRegex::new("(.{1000}){1000}"), Err(RegexError::TooLarge)));
        assert!(matches!(NameRegex::new("(.*[a-m].{30}){100}"), Err(RegexError::TooLarge)));
        for pattern in ["[a", "[a-", "[]", "a\\", r"(a)\1", "(?!a).*", r"\p{Nothing}", r"\p{", r"\xé", "[z-a]"] {
            assert!(NameRegex::new(pattern).is_err(), "{pattern}");
        }
    }
}
