//! Tests how a command line is quoted.

use super::*;

#[test]
fn a_value_is_one_argument_of_a_process_and_one_word_of_a_shell() {
    let line = CommandLine::new("migrate report")
        .option("sign", &Value::text("-it's a key"))
        .option("out", &Value::text("my plan/").join("report"));
    assert_eq!(line.arguments(), ["migrate", "report", "--sign=-it's a key", "--out=my plan/report"]);
    assert_eq!(line.for_shell("kedge"), r"kedge migrate report --sign '-it'\''s a key' --out 'my plan/report'");
    assert_eq!(name(&line.words("--execute").arguments()), "kedge migrate report --execute");
}
