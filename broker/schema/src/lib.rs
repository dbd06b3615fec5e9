//! Parses the message schemas in `broker/protocol/schemas/`, from which the protocol code is generated. The `README.md` there describes
//! their language. Begin with [`parse`].

/// The lowest key of Kedge's own APIs.
pub const FIRST_PRIVATE_KEY: i16 = 32_000;

/// An inclusive range of versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The lowest.
    pub first: i16,
    /// The highest; `i16::MAX` if there is no end.
    pub last: i16,
}

impl Versions {
    /// Those that both have.
    pub fn intersect(self, other: Versions) -> Versions {
        Versions { first: self.first.max(other.first), last: self.last.min(other.last) }
    }

    /// Whether `version` is one of them.
    pub fn contains(self, version: i16) -> bool {
        self.first <= version && version <= self.last
    }

    /// There is none.
    pub fn is_empty(self) -> bool {
        self.first > self.last
    }
}

/// A field's type without nullability.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Type {
    /// A fixed-size type: the decoder's method is also the Rust type, except for uuid.
    Fixed(&'static str),
    /// Text.
    String,
    /// Bytes.
    Bytes,
    /// Record batches.
    Records,
    /// A struct of the message, by name.
    Struct(String),
    /// Any number of another type.
    Array(Box<Type>),
}

/// A field of a message or struct.
#[derive(Clone, Debug)]
pub struct Field {
    /// Its name as the schema writes it.
    pub name: String,
    /// Its type.
    pub ty: Type,
    /// The schema's words for type and versions, for the doc comment.
    pub facts: String,
    /// The versions that have it.
    pub versions: Versions,
    /// The versions in which it may be null.
    pub nullable: Option<Versions>,
    /// Its tag, if it is a tagged field.
    pub tag: Option<u32>,
    /// Its value where a version lacks it, if that is not the type's own.
    pub default: Option<String>,
    /// Written the old way even in flexible versions.
    pub never_flexible: bool,
    /// A version that lacks it may be written whatever its value.
    pub ignorable: bool,
    /// The array is read when it is looped over.
    pub lazy: bool,
    /// Bytes without a length, which run to the end of the message.
    pub rest: bool,
}

/// Fields under one name.
#[derive(Clone, Debug)]
pub struct Struct {
    /// Its name.
    pub name: String,
    /// The versions in which the struct can occur.
    pub versions: Versions,
    /// Its fields in the order of the wire.
    pub fields: Vec<Field>,
}

/// A message with everything inside it.
#[derive(Clone, Debug)]
pub struct Message {
    /// `request`, `response`, `metadata`, `data` or `header`.
    pub kind: String,
    /// The API's, or the record type's.
    pub key: Option<i16>,
    /// The versions that there are.
    pub versions: Versions,
    /// First flexible version, `i16::MAX` when there is none.
    pub first_flexible: i16,
    /// Where a request is served: `broker`, `controller`, `zkBroker`.
    pub listeners: Vec<String>,
    /// The message itself first, then the structs inside it.
    pub structs: Vec<Struct>,
}

impl Message {
    /// Its name.
    pub fn name(&self) -> &str {
        &self.structs[0].name
    }

    /// Whether it is a request or a response of one of Kedge's own APIs.
    pub fn is_private(&self) -> bool {
        self.key.is_some_and(|key| key >= FIRST_PRIVATE_KEY)
    }
}

struct Line<'a> {
    number: usize,
    indent: usize,
    words: Vec<&'a str>,
}

/// What is wrong with a schema file.
#[derive(Debug, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct ParseError {
    line: usize,
    problem: String,
}

/// All messages of one file.
///
/// # Errors
/// What is wrong, and in which line.
pub fn parse(text: &str) -> Result<Vec<Message>, ParseError> {
    let mut lines = Vec::new();
    for (index, raw) in text.lines().enumerate() {
        let content = raw.trim_start();
        if content.is_empty() || content.starts_with('#') {
            continue;
        }
        let spaces = raw.len() - content.len();
        if spaces % 2 != 0 {
            return Err(ParseError { line: index + 1, problem: "odd indentation".to_owned() });
        }
        lines.push(Line { number: index + 1, indent: spaces / 2, words: content.split_whitespace().collect() });
    }
    let mut messages = Vec::new();
    let mut rest = lines.as_slice();
    while let Some((head, after)) = rest.split_first() {
        let (body, next) = split_block(after, head.indent);
        messages.push(parse_message(head, body).map_err(|problem| ParseError { line: head.number, problem })?);
        rest = next;
    }
    Ok(messages)
}

/// Splits off the lines that are indented deeper than `indent`.
fn split_block<'a, 'b>(lines: &'a [Line<'b>], indent: usize) -> (&'a [Line<'b>], &'a [Line<'b>]) {
    let end = lines.iter().position(|line| line.indent <= indent).unwrap_or(lines.len());
    lines.split_at(end)
}

fn parse_message(head: &Line, body: &[Line]) -> Result<Message, String> {
    let [kind, name, options @ ..] = head.words.as_slice() else {
        return Err("a message needs a kind and a name".into());
    };
    let option = |key: &str| options.iter().find_map(|word| word.strip_prefix(key)?.strip_prefix('='));
    let all = Versions { first: 0, last: i16::MAX };
    let versions = parse_versions(option("versions").ok_or("no versions=")?, all)?;
    let first_flexible = match option("flexible").ok_or("no flexible=")? {
        "none" => i16::MAX,
        range => parse_versions(range, all)?.first,
    };
    let key = option("key").map(|key| key.parse().map_err(|_| format!("bad key {key}"))).transpose()?;
    let listeners = option("listeners").map(|list| list.split(',').map(str::to_owned).collect()).unwrap_or_default();
    let mut structs = Vec::new();
    parse_struct(name, versions, body, head.indent + 1, &mut structs)?;
    let message = Message { kind: kind.to_string(), key, versions, first_flexible, listeners, structs };
    check(&message)?;
    Ok(message)
}

fn parse_struct(
    name: &str,
    versions: Versions,
    lines: &[Line],
    indent: usize,
    structs: &mut Vec<Struct>,
) -> Result<(), String> {
    let slot = structs.len();
    structs.push(Struct { name: name.to_owned(), versions, fields: Vec::new() });
    let mut fields = Vec::new();
    let mut rest = lines;
    while let Some((line, after)) = rest.split_first() {
        if line.indent != indent {
            return Err(format!("line {}: wrong indentation", line.number));
        }
        let (nested, next) = split_block(after, indent);
        rest = next;
        if let ["struct", shared] = line.words.as_slice() {
            parse_struct(shared, versions, nested, indent + 1, structs)?;
            continue;
        }
        let field = parse_field(line, versions).map_err(|error| format!("line {}: {error}", line.number))?;
        if !nested.is_empty() {
            let inner = struct_name(&field.ty).ok_or_else(|| format!("line {}: fields in no struct", line.number))?;
            parse_struct(inner, field.versions, nested, indent + 1, structs)?;
        }
        fields.push(field);
    }
    structs[slot].fields = fields;
    Ok(())
}

fn parse_field(line: &Line, parent: Versions) -> Result<Field, String> {
    let [name, ty, range, options @ ..] = line.words.as_slice() else {
        return Err("a field needs a name, a type and versions".into());
    };
    let mut field = Field {
        name: name.to_string(),
        ty: parse_type(ty)?,
        facts: line.words[1..].join(" "),
        versions: parse_versions(range, parent)?,
        nullable: None,
        tag: None,
        default: None,
        never_flexible: false,
        ignorable: false,
        lazy: false,
        rest: false,
    };
    for word in options {
        match word.split_once('=') {
            Some(("null", range)) => field.nullable = Some(parse_versions(range, field.versions)?),
            Some(("tag", tag)) => field.tag = Some(tag.parse().map_err(|_| format!("bad tag {tag}"))?),
            Some(("default", value)) => field.default = Some(value.to_owned()),
            None if *word == "never-flexible" => field.never_flexible = true,
            None if *word == "ignorable" => field.ignorable = true,
            None if *word == "lazy" => field.lazy = true,
            None if *word == "rest" => field.rest = true,
            _ => return Err(format!("unknown word {word}")),
        }
    }
    Ok(field)
}

/// `3`, `3-5` or `3+`, cut to what `within` has.
fn parse_versions(text: &str, within: Versions) -> Result<Versions, String> {
    let number = |text: &str| text.parse::<i16>().map_err(|_| format!("bad versions {text}"));
    let versions = if let Some(first) = text.strip_suffix('+') {
        Versions { first: number(first)?, last: i16::MAX }
    } else if let Some((first, last)) = text.split_once('-') {
        Versions { first: number(first)?, last: number(last)? }
    } else {
        Versions { first: number(text)?, last: number(text)? }
    };
    Ok(versions.intersect(within))
}

fn parse_type(text: &str) -> Result<Type, String> {
    if let Some(element) = text.strip_prefix("[]") {
        return Ok(Type::Array(Box::new(parse_type(element)?)));
    }
    Ok(match text {
        "bool" => Type::Fixed("bool"),
        "int8" => Type::Fixed("i8"),
        "int16" => Type::Fixed("i16"),
        "uint16" => Type::Fixed("u16"),
        "int32" => Type::Fixed("i32"),
        "uint32" => Type::Fixed("u32"),
        "int64" => Type::Fixed("i64"),
        "float64" => Type::Fixed("f64"),
        "uuid" => Type::Fixed("uuid"),
        "string" => Type::String,
        "bytes" => Type::Bytes,
        "records" => Type::Records,
        name if name.starts_with(|first: char| first.is_ascii_uppercase()) => Type::Struct(name.to_owned()),
        other => return Err(format!("unknown type {other}")),
    })
}

/// The struct that a type is or holds.
pub fn struct_name(ty: &Type) -> Option<&str> {
    match ty {
        Type::Struct(name) => Some(name),
        Type::Array(element) => struct_name(element),
        _ => None,
    }
}

/// What the runtime relies on: known structs, lazy arrays of structs, tags in flexible versions only, no records inside a tagged field, and no
/// array element that takes no bytes (a count is checked against the bytes that remain).
fn check(message: &Message) -> Result<(), String> {
    // The header version is looked up among Kafka's APIs only.
    if message.is_private() && message.first_flexible != i16::MAX {
        return Err(format!("{}: a private API cannot be flexible", message.name()));
    }
    for owner in &message.structs {
        for field in &owner.fields {
            let what = format!("{}.{}", owner.name, field.name);
            if let Some(name) = struct_name(&field.ty) {
                let inner = message.structs.iter().find(|other| other.name == name);
                let inner = inner.ok_or_else(|| format!("{what}: no struct {name}"))?;
                if matches!(field.ty, Type::Array(_)) {
                    check_element_size(message, field, inner).map_err(|error| format!("{what}: {error}"))?;
                }
            }
            let is_struct_array = matches!(&field.ty, Type::Array(inner) if matches!(**inner, Type::Struct(_)));
            if field.lazy && (!is_struct_array || field.tag.is_some()) {
                return Err(format!("{what}: only an untagged array of structs can be lazy"));
            }
            if field.rest && !can_run_to_the_end(message, field) {
                return Err(format!(
                    "{what}: only the last field of a message, with bytes that are never null, can be the rest"
                ));
            }
            if field.tag.is_none() {
                continue;
            }
            if field.versions.first < message.first_flexible && !field.versions.is_empty() {
                return Err(format!("{what}: tagged in a version that is not flexible"));
            }
            if field.versions.last != owner.versions.last {
                return Err(format!("{what}: a tagged field that a later version drops is not supported"));
            }
            if holds_records(message, &field.ty) {
                return Err(format!("{what}: records inside a tagged field"));
            }
        }
    }
    Ok(())
}

/// Nothing may follow such a field, not even the tagged fields of a flexible version.
fn can_run_to_the_end(message: &Message, field: &Field) -> bool {
    let is_last = message.structs[0].fields.last().is_some_and(|last| std::ptr::eq(last, field));
    is_last && message.first_flexible == i16::MAX && field.ty == Type::Bytes && field.nullable.is_none()
}

fn holds_records(message: &Message, ty: &Type) -> bool {
    match ty {
        Type::Records => true,
        Type::Array(element) => holds_records(message, element),
        Type::Struct(name) => message
            .structs
            .iter()
            .filter(|other| other.name == *name)
            .any(|inner| inner.fields.iter().any(|field| holds_records(message, &field.ty))),
        _ => false,
    }
}

fn check_element_size(message: &Message, field: &Field, element: &Struct) -> Result<(), String> {
    for version in field.versions.first..=field.versions.last {
        let present =
            |inner: &Field| inner.tag.is_none() && inner.versions.first <= version && version <= inner.versions.last;
        if version < message.first_flexible && !element.fields.iter().any(present) {
            return Err(format!("an element takes no bytes in version {version}"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nesting_and_version_ranges() {
        let text = "request ARequest key=3 versions=0-5 flexible=4+ listeners=broker\n  List []Item 1+ null=3+\n    Name string 0-2 ignorable\n    Id int32 3+ default=-1\n  Note string 4+ tag=0 default=null null=4+\n";
        let messages = parse(text).expect("a valid schema");
        let [message] = messages.as_slice() else { panic!("one message, not {}", messages.len()) };
        assert_eq!((message.name(), message.key, message.first_flexible), ("ARequest", Some(3), 4));
        assert_eq!(message.structs.iter().map(|item| item.name.as_str()).collect::<Vec<_>>(), ["ARequest", "Item"]);
        // The struct only occurs from version 1 on, so its first field does too.
        assert_eq!(message.structs[1].fields[0].versions, Versions { first: 1, last: 2 });
        assert_eq!(message.structs[0].fields[0].nullable, Some(Versions { first: 3, last: 5 }));
        assert_eq!(message.structs[0].fields[1].tag, Some(0));
    }

    fn error(fields: &str) -> String {
        let text = format!("data A versions=0-3 flexible=2+\n{fields}");
        parse(&text).expect_err("a bad schema").to_string()
    }

    #[test]
    fn nothing_follows_the_rest_of_a_message() {
        let parsed = |flexible: &str, fields: &str| parse(&format!("data A versions=0 flexible={flexible}\n{fields}"));
        assert!(parsed("none", "  B int8 0+\n  C bytes 0+ rest\n").unwrap()[0].structs[0].fields[1].rest);
        for (flexible, fields) in [
            ("0+", "  B bytes 0+ rest\n"),
            ("none", "  B bytes 0+ rest\n  C int8 0+\n"),
            ("none", "  B []C 0+\n    D bytes 0+ rest\n"),
            ("none", "  B string 0+ rest\n"),
            ("none", "  B bytes 0+ null=0+ rest\n"),
        ] {
            assert!(parsed(flexible, fields).unwrap_err().to_string().ends_with("can be the rest"), "{fields}");
        }
    }

    #[test]
    fn a_private_api_cannot_be_flexible() {
        let error = parse("request ARequest key=32000 versions=0 flexible=0+\n").unwrap_err();
        assert_eq!(error.to_string(), "line 1: ARequest: a private API cannot be flexible");
    }

    #[test]
    fn what_the_runtime_cannot_carry_is_refused() {
        assert_eq!(error("  B []Missing 0+\n"), "line 1: A.B: no struct Missing");
        assert_eq!(error("  B int32 1+ tag=0\n"), "line 1: A.B: tagged in a version that is not flexible");
        assert_eq!(error("  B records 2+ tag=0\n"), "line 1: A.B: records inside a tagged field");
        assert_eq!(
            error("  B int32 2 tag=0\n"),
            "line 1: A.B: a tagged field that a later version drops is not supported"
        );
        assert_eq!(error("  B []C 0+\n    D int32 1+\n"), "line 1: A.B: an element takes no bytes in version 0");
        assert_eq!(error("  B []int32 0+ lazy\n"), "line 1: A.B: only an untagged array of structs can be lazy");
        assert_eq!(error("  B int33 0+\n"), "line 1: line 2: unknown type int33");
        assert_eq!(error("   B int32 0+\n"), "line 2: odd indentation");
    }
}
