//! Java properties files, through the parser of the configuration and that of `meta.properties`. The input is the file.

use std::fmt::Write;

use kedge_config::{Properties, unescape_value};

pub(crate) fn run(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    // These two must only not panic on arbitrary text.
    drop(kedge_log::parse_properties(&text));
    drop(unescape_value(&text));

    if let Ok(properties) = Properties::parse(&text) {
        let mut written = String::new();
        for (key, value) in properties.iter() {
            assert_eq!(unescape_value(&escape(value)).as_deref(), Some(value));
            writeln!(written, "{}={}", escape(key), escape(value)).unwrap();
        }
        let again = Properties::from_bytes(written.as_bytes()).unwrap();
        assert_eq!(Vec::from_iter(again.iter()), Vec::from_iter(properties.iter()));
    }
    let Ok(properties) = Properties::from_bytes(input) else { return false };
    assert!(properties.entries().windows(2).all(|pair| pair[0].line < pair[1].line));
    true
}

fn escape(text: &str) -> String {
    let mut escaped = String::new();
    text.encode_utf16().for_each(|unit| write!(escaped, "\\u{unit:04x}").unwrap());
    escaped
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let plain = "# comment\n! too\nnode.id=1\r\nlog.dirs : /a,\\\n  /b\rk\\ e\\=y \\t\\u00e9\\ud83d\\ude00\nnode.id\n";
    let marked = "\u{feff}log.dirs=/caf\u{e9}\n\u{a0}a=b\u{a0}\n";
    vec![
        plain.into(),
        marked.into(),
        br"\u0061=\u0062".into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ]
}
