//! Carries the levels of a broker's Log4j 1 file over to Kedge and to Apache Kafka 4, which do not read that file. Pure.

use std::collections::BTreeMap;

use kedge_config::{
    kraft::property_line,
    log4j::{Levels, ROOT},
};

/// By logger.
pub(super) type LogLevels = BTreeMap<String, String>;

/// The levels in the stock files of Apache Kafka 2.0 to 3.9.
const STOCK: [(&str, &[&str]); 11] = [
    (ROOT, &["INFO"]),
    ("kafka", &["INFO"]),
    ("kafka.authorizer.logger", &["INFO", "WARN"]),
    ("kafka.controller", &["TRACE"]),
    ("kafka.log.LogCleaner", &["INFO"]),
    ("kafka.network.RequestChannel$", &["WARN"]),
    ("kafka.request.logger", &["WARN"]),
    ("org.I0Itec.zkclient.ZkClient", &["INFO"]),
    ("org.apache.kafka", &["INFO"]),
    ("org.apache.zookeeper", &["INFO"]),
    ("state.change.logger", &["INFO", "TRACE"]),
];
/// The packages into which Apache Kafka 4 has moved a broker's code, each with its former logger.
const MOVED: [(&str, &str); 10] = [
    ("org.apache.kafka.controller", "kafka.controller"),
    ("org.apache.kafka.coordinator", "kafka.coordinator"),
    ("org.apache.kafka.coordinator.group", "kafka.coordinator.group"),
    ("org.apache.kafka.image", "kafka.server"),
    ("org.apache.kafka.metadata", "kafka.server"),
    ("org.apache.kafka.network", "kafka.network"),
    ("org.apache.kafka.raft", "kafka.raft"),
    ("org.apache.kafka.server", "kafka.server"),
    ("org.apache.kafka.storage", "kafka.log"),
    ("org.apache.kafka.storage.internals.log.LogCleaner", "kafka.log.LogCleaner"),
];
const AUTHORIZER: &str = "kafka.authorizer.logger";

fn is_stock(logger: &str, level: &str) -> bool {
    STOCK.iter().any(|(name, levels)| *name == logger && levels.contains(&level))
}

/// The levels that the operator has changed, directly or through a parent. The others are left to the new program's defaults.
pub(super) fn changed(levels: &Levels) -> LogLevels {
    if levels.0.iter().all(|(logger, level)| is_stock(logger, level)) {
        return LogLevels::new();
    }
    let loggers = levels.0.keys().map(String::as_str).chain(STOCK.map(|(logger, _)| logger));
    let in_effect = loggers.map(|logger| (logger, levels.in_effect(logger)));
    // A stock level has to be repeated where a changed parent would otherwise replace it.
    let differs = |(logger, level): &(&str, &str)| !(is_stock(logger, level) && *level == "TRACE");
    in_effect.filter(differs).map(|(logger, level)| (logger.to_owned(), level.to_owned())).collect()
}

/// The value of `KEDGE_LOG`. All of Kedge's own loggers get the level of `kafka`.
pub(super) fn for_kedge(levels: &LogLevels) -> Option<String> {
    let name = |level: &str| if level == "FATAL" { "off".to_owned() } else { level.to_lowercase() };
    let is_known = |logger: &&String| {
        (logger.starts_with("kafka.") || *logger == "state.change.logger")
            && logger.chars().all(|c| c.is_ascii_alphanumeric() || c == '.')
    };
    let default = levels.get("kafka")?;
    // The authorizer does not follow its parents in Kedge.
    let differs =
        |logger: &str, level: &String| if logger == AUTHORIZER { !is_stock(logger, level) } else { level != default };
    let own = levels.iter().filter(|(logger, level)| is_known(logger) && differs(logger, level));
    let own = own.map(|(logger, level)| format!("{logger}={}", name(level)));
    Some([name(default)].into_iter().chain(own).collect::<Vec<_>>().join(","))
}

/// A Log4j 2 file that only sets levels. Log4j merges it into the installation's own file.
pub(super) fn for_apache_4(levels: &LogLevels) -> String {
    let mut text = "# The levels of the former log4j.properties. Written by kedge migrate run.\n".to_owned();
    let mut all = levels.clone();
    for (new, old) in MOVED {
        let mut names = [old].into_iter().chain(old.rmatch_indices('.').map(|(end, _)| &old[..end]));
        all.extend(
            names
                .find_map(|name| levels.get(name))
                .filter(|_| !levels.contains_key(new))
                .map(|level| (new.to_owned(), level.clone())),
        );
    }
    for (number, (logger, level)) in all.iter().enumerate() {
        let prefix = if logger == ROOT { "rootLogger".to_owned() } else { format!("logger.n{number}") };
        text.extend((logger != ROOT).then(|| property_line(&format!("{prefix}.name"), logger)));
        text += &property_line(&format!("{prefix}.level"), level);
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stock_with(changes: &[(&str, &'static str)]) -> LogLevels {
        let stock = STOCK.iter().map(|(logger, levels)| (*logger, levels[0]));
        changed(&Levels(
            stock.chain(changes.iter().copied()).map(|(logger, level)| (logger.to_owned(), level)).collect(),
        ))
    }

    #[test]
    fn a_stock_file_leaves_each_program_its_defaults() {
        assert_eq!(for_kedge(&stock_with(&[])), None);
    }

    #[test]
    fn both_programs_get_the_changed_levels() {
        let levels = stock_with(&[("kafka", "WARN"), ("kafka.log", "DEBUG"), (AUTHORIZER, "DEBUG")]);
        let expected =
            "warn,kafka.authorizer.logger=debug,kafka.log=debug,kafka.log.LogCleaner=info,state.change.logger=info";
        assert_eq!(for_kedge(&levels).unwrap(), expected);
        let text = for_apache_4(&levels);
        assert!(text.contains("rootLogger.level=INFO\nlogger.n1.name=kafka\nlogger.n1.level=WARN\n"), "{text}");
        assert!(text.contains("logger.n2.name=kafka.authorizer.logger\nlogger.n2.level=DEBUG\n"), "{text}");
        let level_of = |logger: &str| text.split_once(&format!("={logger}\n"))?.1.lines().next()?.split('=').nth(1);
        assert_eq!(
            ["org.apache.kafka.storage", "org.apache.kafka.controller"].map(level_of),
            [Some("DEBUG"), Some("WARN")]
        );
    }
}
