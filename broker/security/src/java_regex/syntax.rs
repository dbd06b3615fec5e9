//! Translates the syntax of `java.util.regex.Pattern` where fancy-regex refuses it or gives it another meaning.

/// Java's POSIX classes. Like `\w`, `\d` and `\s`, they match only ASCII unless the pattern begins with `(?U)`.
const POSIX_CLASSES: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl", "XDigit",
    "Space",
];

enum Token {
    /// A character without a backslash.
    Plain(char),
    /// One escaped character, translated.
    Literal(String),
    /// Any other escape, translated.
    Other(String),
}

/// Rewrites a Java pattern for `fancy_regex`.
pub fn translate(pattern: &str) -> String {
    let unicode = pattern.strip_prefix("(?U)");
    let tokens = tokenize(unicode.unwrap_or(pattern), unicode.is_some());
    let mut out = String::new();
    let mut rest = &tokens[..];
    while let [first, after @ ..] = rest {
        rest = after;
        match first {
            Token::Plain('[') => rest = class(rest, &mut out),
            Token::Plain(plain) => out.push(*plain),
            Token::Literal(text) | Token::Other(text) => out.push_str(text),
        }
    }
    out
}

/// Translates a character class after its `[`, and returns what follows it. A dash is literal unless it is between two characters.
fn class<'a>(mut rest: &'a [Token], out: &mut String) -> &'a [Token] {
    use Token::{Literal, Other, Plain};
    out.push('[');
    if let [Plain('^'), after @ ..] = rest {
        out.push('^');
        rest = after;
    }
    let start = out.len();
    let member = |token: &Token| match token {
        Plain(plain) => literal(u32::from(*plain)),
        Literal(text) | Other(text) => text.clone(),
    };
    loop {
        rest = match rest {
            [] => return rest,
            [Plain(']'), after @ ..] if out.len() > start => {
                out.push(']');
                return after;
            }
            [Plain('['), after @ ..] => class(after, out),
            [Plain('&'), Plain('&'), after @ ..] => {
                out.push_str("&&");
                after
            }
            [from @ (Plain(_) | Literal(_)), Plain('-'), to, after @ ..] if !matches!(to, Plain('[' | ']')) => {
                out.push_str(&format!("{}-{}", member(from), member(to)));
                after
            }
            // As a range, so that `[:alpha:]` stays the list of characters that it is in Java.
            [Plain(':'), after @ ..] => {
                out.push_str(":-:");
                after
            }
            [single, after @ ..] => {
                out.push_str(&member(single));
                after
            }
        };
    }
}

fn literal(code: u32) -> String {
    format!(r"\x{{{code:x}}}")
}

fn tokenize(mut rest: &str, is_unicode: bool) -> Vec<Token> {
    let mut tokens = Vec::new();
    while let Some((plain, escaped)) = rest.split_once('\\') {
        tokens.extend(plain.chars().map(Token::Plain));
        if let Some(quoted) = escaped.strip_prefix('Q') {
            let (quoted, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
            tokens.extend(quoted.chars().map(|quoted| Token::Literal(literal(quoted.into()))));
            rest = after;
        } else {
            // A malformed escape is left for the library to report.
            let (token, after) = escape(escaped, is_unicode).unwrap_or((Token::Other("\\".to_owned()), escaped));
            tokens.push(token);
            rest = after;
        }
    }
    tokens.extend(rest.chars().map(Token::Plain));
    tokens
}

/// Translates the escape after a backslash, and returns what follows it.
fn escape(text: &str, is_unicode: bool) -> Option<(Token, &str)> {
    let first = text.chars().next()?;
    let rest = &text[first.len_utf8()..];
    let braced = rest.strip_prefix('{').and_then(|inner| inner.split_once('}'));
    let set = |members: &str| Token::Other(format!("[{}{members}]", if first.is_uppercase() { "^" } else { "" }));
    let number =
        |(digits, after), radix| Some((Token::Literal(literal(u32::from_str_radix(digits, radix).ok()?)), after));
    let token = match first {
        'w' | 'W' if !is_unicode => set("[:word:]"),
        'd' | 'D' if !is_unicode => set("[:digit:]"),
        's' | 'S' if !is_unicode => set("[:space:]"),
        'h' | 'H' => set(r"\t\p{Zs}\x{180e}"),
        'v' | 'V' => set(r"\n-\r\x{85}\x{2028}\x{2029}"),
        'p' | 'P' => {
            let (name, after) = braced.or(rest.split_at_checked(1))?;
            let members = match name {
                _ if !is_unicode && POSIX_CLASSES.contains(&name) => format!("[:{}:]", name.to_ascii_lowercase()),
                "javaLowerCase" => r"\p{Lowercase}".to_owned(),
                "javaUpperCase" => r"\p{Uppercase}".to_owned(),
                "javaLetter" => r"\p{L}".to_owned(),
                "javaDigit" => r"\p{Nd}".to_owned(),
                "javaLetterOrDigit" => r"\p{L}\p{Nd}".to_owned(),
                _ => format!(r"\p{{{name}}}"),
            };
            return Some((set(&members), after));
        }
        'x' => return number(braced.or(rest.split_at_checked(2))?, 16),
        'u' => return number(rest.split_at_checked(4)?, 16),
        '0' => {
            let digits_max = if rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
            let digits = rest.chars().take(digits_max).take_while(|digit| digit.is_digit(8)).count();
            return number(rest.split_at(digits), 8);
        }
        'a' | 'e' | 'f' | 'n' | 'r' | 't' => Token::Literal(format!("\\{first}")),
        _ if first.is_ascii_alphanumeric() => Token::Other(format!("\\{first}")),
        _ => Token::Literal(literal(first.into())),
    };
    Some((token, rest))
}

#[cfg(test)]
mod tests {
    use crate::java_regex::compile_whole;

    #[test]
    fn patterns_have_their_java_meaning() {
        for (pattern, matched, other) in [
            (r"[\w-.]+", "a-b.c", "a,b"),
            (r"[\d-z]+", "1-z", "a"),
            (r"[a-z0-9-_.]+", "a-_.", "A"),
            (r"[+--]", ",", "."),
            (r"[a\-z~~]+", "a-z~", "b"),
            (r"[^]\s,]+", "a", "]"),
            (r"[a-z&&[^b]]", "a", "b"),
            (r"[[:alpha:]]", ":", "b"),
            (r"\w+", "Muller", "Müller"),
            (r"(?U)\w+", "Müller", "a b"),
            (r"[\p{Alnum}-.]\P{Lower}\p{Punct}", "-A$", "éA$"),
            (r"\p{IsAlphabetic}\pL\p{javaLowerCase}", "ééé", "ééÉ"),
            (r"\Qa.b\E\<\=\h", "a.b<= ", "axb<= "),
            (r"[\x41-\u0043]\0101\Q.", "BA.", "DA."),
            (r"(?i)([a-c])\1", "BB", "BC"),
        ] {
            let regex = compile_whole(pattern).unwrap();
            assert!(regex.is_match(matched).unwrap() && !regex.is_match(other).unwrap(), "{pattern}");
        }
        for malformed in ["[a", "[z-a]", "a\\", r"\xZZ", "a)|(b"] {
            assert!(compile_whole(malformed).is_err(), "{malformed}");
        }
    }
}
