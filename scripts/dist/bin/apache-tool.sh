#!/bin/sh
# Runs a script of Apache Kafka for which Kedge has no command: apache-tool.sh SCRIPT [ARGUMENT...]
#
# It uses the distribution in KEDGE_APACHE_HOME, else the one that this tree was unpacked over, else the first one in PATH.
tree=$(dirname "$(dirname "$(readlink -f "$0")")")
script=${1:?USAGE: apache-tool.sh SCRIPT [ARGUMENT...]}
shift

fail() {
    echo "$script: $*" >&2
    exit 1
}

has_jars() {
    set -- "$1"/libs/kafka*.jar
    [ -f "$1" ]
}

find_distribution() (
    IFS=:
    for bin in "$tree/bin" $PATH; do
        [ -x "$bin/$script" ] || continue
        candidate=$(dirname "$(dirname "$(readlink -f "$bin/$script")")")
        if has_jars "$candidate"; then
            echo "$candidate"
            return
        fi
    done
)

apache=${KEDGE_APACHE_HOME:-$(find_distribution)}
advice="Install Java and a binary distribution from https://kafka.apache.org/downloads (ZooKeeper is in 3.9 and older,
kafka-groups.sh in 4.0 and newer), and set KEDGE_APACHE_HOME to its directory."
[ -n "$apache" ] || fail "this tool needs Apache Kafka. $advice"
has_jars "$apache" || fail "$apache/libs has no Kafka jars. $advice"
if [ "$(readlink -f "$apache")" != "$tree" ]; then
    [ -x "$apache/bin/$script" ] || fail "$apache does not have this tool. $advice"
    exec "$apache/bin/$script" "$@"
fi

# The rest stands in for Apache's scripts where this tree has overwritten them.

# Sets `class` to the first candidate that the jars have: tools have moved between releases. A jar's index is not compressed.
pick_class() {
    for class; do
        grep -qsF "$(echo "$class" | tr . /).class" "$tree"/libs/kafka*.jar "$tree"/libs/connect*.jar \
            "$tree"/libs/zookeeper*.jar "$tree"/libs/trogdor*.jar && return
    done
    fail "$tree/libs does not have this tool. $advice"
}

# tool CLASS [HEAP]
tool() {
    pick_class "org.apache.kafka.tools.$1" "kafka.tools.$1"
    heap=${2:-$heap}
}

# service CLASS HEAP LOG4J_FILE LAUNCH_FLAGS
service() {
    pick_class "$1"
    heap=$2
    log4j=$3
    flags=${EXTRA_ARGS-$4}
}

connect() {
    service "org.apache.kafka.connect.$1" "-Xms256M -Xmx2G" connect-log4j "-name $2"
}

heap=-Xmx256M
log4j=tools-log4j
flags=
case $script in
    kafka-run-class.sh) class= ;;
    connect-distributed.sh) connect cli.ConnectDistributed connectDistributed ;;
    connect-mirror-maker.sh) connect mirror.MirrorMaker mirrorMaker ;;
    connect-standalone.sh) connect cli.ConnectStandalone connectStandalone ;;
    connect-plugin-path.sh) tool ConnectPluginPath "-Xms256M -Xmx2G" ;;
    kafka-client-metrics.sh) tool ClientMetricsCommand ;;
    kafka-groups.sh) tool GroupsCommand ;;
    kafka-jmx.sh) tool JmxTool ;;
    kafka-metadata-shell.sh) pick_class org.apache.kafka.shell.MetadataShell ;;
    kafka-mirror-maker.sh) tool MirrorMaker ;;
    kafka-replica-verification.sh) tool ReplicaVerificationTool ;;
    kafka-streams-application-reset.sh) tool StreamsResetter -Xmx512M ;;
    kafka-verifiable-consumer.sh) tool VerifiableConsumer -Xmx512M ;;
    kafka-verifiable-producer.sh) tool VerifiableProducer -Xmx512M ;;
    trogdor.sh)
        case ${1:-} in
            agent) pick_class org.apache.kafka.trogdor.agent.Agent ;;
            agent-client) pick_class org.apache.kafka.trogdor.agent.AgentClient ;;
            coordinator) pick_class org.apache.kafka.trogdor.coordinator.Coordinator ;;
            client) pick_class org.apache.kafka.trogdor.coordinator.CoordinatorClient ;;
            *) fail "the first argument is agent, agent-client, coordinator or client" ;;
        esac
        shift
        ;;
    zookeeper-security-migration.sh) pick_class kafka.admin.ZkSecurityMigrator ;;
    zookeeper-server-start.sh)
        service org.apache.zookeeper.server.quorum.QuorumPeerMain "-Xmx512M -Xms512M" log4j "-name zookeeper -loggc"
        ;;
    zookeeper-server-stop.sh)
        # Like Apache's script, this stops every ZooKeeper server on the host, whichever script has started it.
        pids=$(ps axww | awk '/[j]ava.*QuorumPeerMain/ { print $1 }')
        [ -n "$pids" ] || { echo "No zookeeper server to stop"; exit 1; }
        # shellcheck disable=SC2086 # One word for each process.
        kill -s "${SIGNAL:-TERM}" $pids
        exit
        ;;
    zookeeper-shell.sh)
        [ $# -gt 0 ] || fail "the first argument is HOST:PORT[/PATH]"
        pick_class org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka org.apache.zookeeper.ZooKeeperMain
        set -- -server "$@"
        ;;
    *) fail "unknown script" ;;
esac
if [ "$log4j" != tools-log4j ]; then
    if [ "${1:-}" = -daemon ]; then
        flags="-daemon $flags"
        shift
    fi
    [ $# -gt 0 ] || fail "the arguments are [-daemon] PROPERTIES_FILE"
fi

# The variables below are lists of words, as in Apache's scripts.
set -f
# shellcheck disable=SC2086
set -- $flags $class "$@"
export KAFKA_HEAP_OPTS="${KAFKA_HEAP_OPTS:-$heap}"
# scripts/dist.sh keeps Apache's launcher, which the operator may have edited.
launcher="$tree/bin/kafka-run-class.apache.sh"
if [ -x "$launcher" ] && [ "$log4j" = tools-log4j ]; then
    exec "$launcher" "$@"
fi

log_dir=${LOG_DIR:-$tree/logs}
log4j_option="-Dlog4j.configuration=file:$tree/config/$log4j.properties"
[ -f "$tree/config/$log4j.properties" ] || log4j_option="-Dlog4j2.configurationFile=$tree/config/${log4j}2.yaml"
java=${JAVA_HOME:+$JAVA_HOME/bin/}java
command -v "$java" >/dev/null || fail "$java was not found. Install Java, or set JAVA_HOME."
name=kafka
is_daemon=false
logs_gc=false
while :; do
    case ${1:-} in
        -daemon) is_daemon=true ;;
        -loggc) logs_gc=true ;;
        -name) name=${2:?-name needs a value}; shift ;;
        *) break ;;
    esac
    shift
done
if $is_daemon || $logs_gc; then
    mkdir -p "$log_dir" || exit
fi
if $logs_gc && [ -z "${KAFKA_GC_LOG_OPTS:-}" ]; then
    if "$java" -version 2>&1 | grep -q 'version "1\.'; then
        set -- "-Xloggc:$log_dir/$name-gc.log" -XX:+PrintGCDetails -XX:+PrintGCDateStamps \
            -XX:+UseGCLogFileRotation -XX:NumberOfGCLogFiles=10 -XX:GCLogFileSize=100M "$@"
    else
        set -- "-Xlog:gc*:file=$log_dir/$name-gc.log:time,tags:filecount=10,filesize=100M" "$@"
    fi
fi
jmx=-Dcom.sun.management.jmxremote
performance="-server -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 -XX:+ExplicitGCInvokesConcurrent"
# shellcheck disable=SC2086
set -- "$java" $KAFKA_HEAP_OPTS ${KAFKA_JVM_PERFORMANCE_OPTS:-$performance -Djava.awt.headless=true} ${KAFKA_GC_LOG_OPTS:-} \
    ${JMX_PORT:+$jmx.rmi.port=$JMX_PORT} ${KAFKA_JMX_OPTS:-$jmx $jmx.authenticate=false $jmx.ssl=false} ${JMX_PORT:+$jmx.port=$JMX_PORT} \
    "-Dkafka.logs.dir=$log_dir" ${KAFKA_LOG4J_OPTS:-"$log4j_option"} -cp "${CLASSPATH:+$CLASSPATH:}$tree/libs/*" ${KAFKA_OPTS:-} "$@"
$is_daemon || exec "$@"
nohup "$@" >"$log_dir/$name.out" 2>&1 </dev/null &
