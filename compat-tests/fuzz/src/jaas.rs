//! JAAS text. The input is read both as `sasl.jaas.config` and as a JAAS file.

use std::fmt::Write;

use kedge_security::sasl::jaas::{LoginModule, parse_file, parse_property};

pub(crate) fn run(input: &[u8]) -> bool {
    let text = String::from_utf8_lossy(input);
    let mut modules = Vec::from_iter(parse_property(&text));
    if let Ok(sections) = parse_file(&text, |name| name.strip_prefix("set.").map(str::to_owned)) {
        modules.extend(sections.into_values().flatten());
    }
    for module in &modules {
        assert_eq!(parse_property(&to_text(module)).as_ref(), Ok(module));
    }
    !modules.is_empty()
}

fn to_text(module: &LoginModule) -> String {
    let mut text = format!("{} required", quote(&module.class));
    for (name, value) in &module.options {
        write!(text, " {}={}", quote(name), quote(value.reveal())).unwrap();
    }
    text + ";"
}

fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n").replace('\r', r"\r"))
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let module =
        r#"a.PlainLoginModule required username=alice user_bob='\101\t\'' /* comment */ keyTab="${set.home}${/}k";"#;
    vec![module.into(), format!("// comment\nKafkaServer {{\n{module}\nb.C optional;\n}};\n\"Client\" {{ }};").into()]
}
