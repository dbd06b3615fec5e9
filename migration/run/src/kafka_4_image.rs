//! Asks an image of Apache Kafka 4 about itself. Kedge is not in that image, so these are shell scripts.

use kedge_plan::world::Failure;

use crate::{host::script::parse_apache_version, protocol::JavaNeeds};

/// Runs a script with these arguments in a container of the image, and returns its output.
pub(crate) type Shell<'a> = dyn Fn(&'static str, &[&str]) -> Result<String, Failure> + 'a;

/// The agents of `KAFKA_OPTS` are not in this container. The JVM repeats the options from its environment, which may contain passwords.
const PRINT_KAFKA_VERSION: &str = r#"script=$1/bin/kafka-server-start
[ -e "$script" ] || script=$script.sh
KAFKA_OPTS=$2 KAFKA_HEAP_OPTS=-Xmx128m KAFKA_LOG4J_OPTS= KAFKA_GC_LOG_OPTS= LOG_DIR=/dev/shm "$script" --version 2>&1 | sed '/Picked up /d'"#;
/// A jar lists the names of its files uncompressed.
const PRINT_MISSING_CLASSES: &str = r#"home=$1
shift
IFS=:
for class; do
    grep -qsF "$(echo "$class" | tr . /).class" "$home"/libs/*.jar "$home"/share/java/*/*.jar $CLASSPATH || echo "$class"
done"#;
const PRINT_FEATURES: &str = r#"script=$1/bin/kafka-storage
[ -e "$script" ] || script=$script.sh
KAFKA_OPTS= KAFKA_HEAP_OPTS=-Xmx128m KAFKA_LOG4J_OPTS= LOG_DIR=/dev/shm "$script" version-mapping 2>&1 | sed '/Picked up /d'"#;

/// Returns the version.
pub(crate) fn check(shell: &Shell<'_>, home: &str, needs: &JavaNeeds) -> Result<String, Failure> {
    let output = shell(PRINT_KAFKA_VERSION, &[home, &needs.options.join(" ")])?;
    let Some((major @ 4.., minor)) = parse_apache_version(&output) else {
        return Err(Failure::Failed(format!(
            "Check kafka4.image and its home in the inventory. They must have Apache Kafka 4, and its Java must accept \
             the brokers' options. kafka-server-start --version has printed:\n{output}"
        )));
    };
    let arguments: Vec<&str> = [home].into_iter().chain(needs.classes.iter().map(String::as_str)).collect();
    match shell(PRINT_MISSING_CLASSES, &arguments)?.trim() {
        "" => Ok(format!("{major}.{minor}")),
        missing => Err(Failure::Failed(format!(
            "kafka4.image lacks these classes. Add their jars to it, or remove them from the brokers' settings:\n{missing}"
        ))),
    }
}

/// The output of `kafka-storage version-mapping`.
pub(crate) fn version_mapping(shell: &Shell<'_>, home: &str) -> Result<String, Failure> {
    shell(PRINT_FEATURES, &[home])
}
