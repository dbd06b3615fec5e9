//! JAAS text, as the property `sasl.jaas.config` and the file that a JVM is given have it. Module names are compared and never loaded.

use std::{collections::BTreeMap, iter::Peekable, str::Chars};

use crate::Secret;

/// What the text of one login module says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoginModule {
    /// Its class, which only names a way to authenticate.
    pub class: String,
    /// Its options.
    pub options: BTreeMap<String, Secret>,
}

impl LoginModule {
    /// The text of an option.
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(Secret::reveal)
    }
}

/// Why JAAS text cannot be read. It shows names, never values.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {what}")]
pub struct JaasError {
    line: usize,
    what: String,
}

/// Reads `sasl.jaas.config`, which holds exactly one module.
pub fn parse_property(text: &str) -> Result<LoginModule, JaasError> {
    let mut lexer = Lexer::new(text, "");
    let class = lexer.word("the class of a login module")?;
    let module = lexer.module(class, &|value| Ok(value.to_owned()))?;
    match lexer.next() {
        Token::End => Ok(module),
        _ => Err(lexer.error("only one login module is allowed here")),
    }
}

/// Reads a JAAS file: sections by name, each with its modules. `${name}` in a value stands for what `property` says of it.
pub fn parse_file(
    text: &str,
    property: impl Fn(&str) -> Option<String>,
) -> Result<BTreeMap<String, Vec<LoginModule>>, JaasError> {
    let mut lexer = Lexer::new(text, "*");
    let mut sections = BTreeMap::new();
    loop {
        let section = match lexer.next() {
            Token::End => return Ok(sections),
            Token::Word(section) | Token::Quoted(section) => section,
            _ => return Err(lexer.error("the name of a section is expected")),
        };
        lexer.sign('{', &section)?;
        let mut modules = Vec::new();
        loop {
            match lexer.next() {
                Token::Sign('}') => break,
                Token::Word(class) | Token::Quoted(class) => {
                    modules.push(lexer.module(class, &|value| expand(value, &property))?);
                }
                _ => return Err(lexer.error(&format!("a login module or }} is expected in section {section}"))),
            }
        }
        lexer.sign(';', &section)?;
        if sections.insert(section.clone(), modules).is_some() {
            return Err(lexer.error(&format!("section {section} is defined twice")));
        }
    }
}

pub(super) fn expand(value: &str, property: &impl Fn(&str) -> Option<String>) -> Result<String, String> {
    let mut expanded = String::new();
    let mut rest = value;
    while let Some((before, (name, after))) =
        rest.split_once("${").and_then(|(before, inner)| Some((before, inner.split_once('}')?)))
    {
        expanded.push_str(before);
        match name {
            "/" => expanded.push('/'),
            _ => {
                expanded.push_str(&property(name).ok_or_else(|| format!("the system property {name} is not defined"))?)
            }
        }
        rest = after;
    }
    expanded.push_str(rest);
    // Java refuses this too: an unset shell variable must not become an empty password.
    if expanded.is_empty() && !value.is_empty() {
        return Err("the value is empty after its system properties are expanded".to_owned());
    }
    Ok(expanded)
}

/// The value of `-Dname=` among the options of a JVM, as `KAFKA_OPTS` has them. The last one counts.
pub fn jvm_property(options: &str, name: &str) -> Option<String> {
    let mut values = options
        .split_whitespace()
        .rev()
        .filter_map(|option| option.strip_prefix("-D")?.strip_prefix(name)?.strip_prefix('='));
    values.next().map(|value| value.trim_matches(['"', '\'']).to_owned())
}

enum Token {
    Word(String),
    Quoted(String),
    Number,
    Sign(char),
    End,
}

/// Java's StreamTokenizer, as Kafka and the JDK set it: a lone slash begins a comment, what begins like a number is one, and a backslash
/// escapes within quotes.
struct Lexer<'a> {
    rest: Peekable<Chars<'a>>,
    more_letters: &'static str,
    line: usize,
}

impl<'a> Lexer<'a> {
    fn new(text: &'a str, more_letters: &'static str) -> Lexer<'a> {
        Lexer { rest: text.chars().peekable(), more_letters, line: 1 }
    }

    fn error(&self, what: &str) -> JaasError {
        JaasError { line: self.line, what: what.to_owned() }
    }

    fn read(&mut self) -> Option<char> {
        let read = self.rest.next();
        self.line += usize::from(read == Some('\n'));
        read
    }

    fn is_letter(&self, letter: char) -> bool {
        letter.is_ascii_alphabetic()
            || letter >= '\u{a0}'
            || "-_$".contains(letter)
            || self.more_letters.contains(letter)
    }

    fn skip_line(&mut self) {
        while self.rest.next_if(|next| !"\r\n".contains(*next)).is_some() {}
    }

    fn next(&mut self) -> Token {
        loop {
            let Some(first) = self.read() else { return Token::End };
            match first {
                '\0'..=' ' => {}
                '/' if self.rest.next_if_eq(&'*').is_some() => {
                    let mut last = ' ';
                    while let Some(next) = self.read() {
                        if (last, next) == ('*', '/') {
                            break;
                        }
                        last = next;
                    }
                }
                '/' => self.skip_line(),
                '"' | '\'' => return Token::Quoted(self.quoted(first)),
                '0'..='9' | '.' | '-' => {
                    let is_part = |next: &char| next.is_ascii_digit() || *next == '.';
                    if !first.is_ascii_digit() && self.rest.peek().is_none_or(|next| !is_part(next)) {
                        return Token::Sign(first);
                    }
                    while self.rest.next_if(is_part).is_some() {}
                    return Token::Number;
                }
                _ if self.is_letter(first) => {
                    let mut word = String::from(first);
                    while let Some(next) = self.rest.peek().copied()
                        && (self.is_letter(next) || next.is_ascii_digit() || next == '.')
                    {
                        word.push(next);
                        self.rest.next();
                    }
                    return Token::Word(word);
                }
                _ => return Token::Sign(first),
            }
        }
    }

    /// The text up to the quote that ends it; a line's end ends it too.
    fn quoted(&mut self, quote: char) -> String {
        let mut text = String::new();
        while let Some(next) = self.rest.next_if(|next| !"\r\n".contains(*next)) {
            match next {
                _ if next == quote => break,
                '\\' => text.extend(self.escaped()),
                _ => text.push(next),
            }
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        let first = self.read()?;
        Some(match first {
            '0'..='7' => {
                let mut code = first as u32 - '0' as u32;
                for _ in 0..if first <= '3' { 2 } else { 1 } {
                    let Some(digit) = self.rest.next_if(|next| ('0'..='7').contains(next)) else { break };
                    code = code * 8 + digit as u32 - '0' as u32;
                }
                char::from_u32(code)?
            }
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            other => other,
        })
    }

    fn word(&mut self, wanted: &str) -> Result<String, JaasError> {
        match self.next() {
            Token::Word(word) | Token::Quoted(word) => Ok(word),
            _ => Err(self.error(&format!("{wanted} is expected"))),
        }
    }

    fn sign(&mut self, wanted: char, section: &str) -> Result<(), JaasError> {
        match self.next() {
            Token::Sign(sign) if sign == wanted => Ok(()),
            _ => Err(self.error(&format!("{wanted} is expected in section {section}"))),
        }
    }

    /// What follows a module's class, the semicolon included.
    fn module(
        &mut self,
        class: String,
        expand: &dyn Fn(&str) -> Result<String, String>,
    ) -> Result<LoginModule, JaasError> {
        let flag = self.word(&format!("a control flag such as required after {class}"))?;
        if !["required", "requisite", "sufficient", "optional"].contains(&flag.to_ascii_lowercase().as_str()) {
            return Err(self.error(&format!("{class} must be followed by required, requisite, sufficient or optional")));
        }
        let mut options = BTreeMap::new();
        loop {
            let name = match self.next() {
                Token::Sign(';') => return Ok(LoginModule { class, options }),
                Token::Word(name) | Token::Quoted(name) => name,
                Token::End => return Err(self.error(&format!("a semicolon is missing at the end of {class}"))),
                // It may be the rest of a password without quotes.
                _ => {
                    return Err(self.error(&format!(
                        "an option or a semicolon is expected in {class}; check that the values are in quotes"
                    )));
                }
            };
            let Token::Sign('=') = self.next() else {
                // Neither name is shown: it may be the rest of a password without quotes.
                return Err(self.error(&format!("an option of {class} has no value, or a value is not in quotes")));
            };
            let value = match self.next() {
                Token::Word(value) | Token::Quoted(value) => value,
                _ => {
                    return Err(self.error(&format!("{name} of {class} has an invalid value; put the value in quotes")));
                }
            };
            let value = expand(&value).map_err(|problem| self.error(&format!("{name} of {class}: {problem}")))?;
            options.insert(name, Secret::new(value));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<(String, String)> {
        let module = parse_property(text).unwrap();
        module.options.into_iter().map(|(name, value)| (name, value.reveal().to_owned())).collect()
    }

    fn refused(text: &str) -> String {
        parse_property(text).unwrap_err().to_string()
    }

    #[test]
    fn a_property_is_read_as_java_reads_it() {
        let plain = "org.apache.kafka.common.security.plain.PlainLoginModule Required // two users\n username=\"admin\" \
                     'user_a@b'=\"it's\" /* not *this* */ user_c=pa-ss_w.0rd;";
        let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
        assert_eq!(read(plain), [pair("user_a@b", "it's"), pair("user_c", "pa-ss_w.0rd"), pair("username", "admin")]);
        assert_eq!(read(r#"M required p="a\b\n\\\101\4711";"#), [pair("p", "a\x08\n\\A'11")]);
        assert_eq!(read("M required keyTab=/etc/kafka.keytab\nx;"), [pair("keyTab", "x")], "a path is a comment");
    }

    #[test]
    fn what_is_broken_is_named_without_its_secrets() {
        let refusals = [
            "",
            "M",
            "M username=\"tiger\";",
            "M required password=\"tiger\"",
            "M required\n password=0tiger;",
            "M required password=-1;",
            "M required password=tig@er;",
            "M required password=a tiger lion;",
            "M required password=\"tiger\"; N required;",
        ];
        let told = refusals.map(refused).join("\n");
        assert!(!told.contains("tiger") && !told.contains("lion"), "{told}");
        insta::assert_snapshot!(told);
    }

    #[test]
    fn a_file_has_sections_of_several_modules() {
        let text = r#"KafkaServer {
            org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="s1" user_admin="s1";
            org.apache.kafka.common.security.scram.ScramLoginModule required username="b" password="${secret}${/}$";
        };
        Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="s4"; };"#;
        let sections = parse_file(text, |name| (name == "secret").then(|| "s3".to_owned())).unwrap();
        assert_eq!(sections["KafkaServer"][1].option("password"), Some("s3/$"));
        assert_eq!(sections["Client"][0].class, "org.apache.zookeeper.server.auth.DigestLoginModule");
        assert!(parse_file(text, |_| None).unwrap_err().to_string().starts_with("line 3: password of"));
        for broken in ["A", "A { };", "A { M required; }", "A { ; };", "A { M required; }; A { N required; };"] {
            assert_eq!(parse_file(broken, |_| None).is_ok(), broken == "A { };", "{broken}");
        }
    }

    #[test]
    fn a_jvms_options_name_the_file() {
        let options = "-Xmx1g -Djava.security.auth.login.config=/a -Djava.security.auth.login.config=\"/b\" -Dx=1";
        assert_eq!(jvm_property(options, "java.security.auth.login.config").as_deref(), Some("/b"));
        assert_eq!(jvm_property(options, "java.security"), None);
    }
}
