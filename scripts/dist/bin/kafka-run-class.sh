#!/bin/sh
# Runs a tool by the name of its Java class: kafka-run-class.sh [-daemon] [-name NAME] [-loggc] kafka.tools.GetOffsetShell FLAGS
# A class for which Kedge has no command runs on Apache Kafka's jars. All of Apache's own scripts call this one.
bin=$(dirname "$(readlink -f "$0")")
flags=
while :; do
    case ${1:-} in
        -daemon | -loggc) flags="$flags $1" ;;
        -name) flags="$flags $1 ${2:?-name needs a value}"; shift ;;
        *) break ;;
    esac
    shift
done
class=${1:-}
[ $# = 0 ] || shift
case "${class##*.}" in
    GetOffsetShell) tool=get-offsets ;;
    TopicCommand) tool=topics ;;
    ConfigCommand) tool=configs ;;
    ConsumerGroupCommand) tool=groups ;;
    ConsoleConsumer) tool=consume ;;
    ConsoleProducer) tool=produce ;;
    ProducerPerformance) tool=producer-perf-test ;;
    ConsumerPerformance) tool=consumer-perf-test ;;
    EndToEndLatency) tool=e2e-latency ;;
    BrokerApiVersionsCommand) tool=broker-api-versions ;;
    ClusterTool) tool=cluster ;;
    TransactionsCommand) tool=transactions ;;
    DeleteRecordsCommand) tool=delete-records ;;
    FeatureCommand) tool=features ;;
    LogDirsCommand) tool=log-dirs ;;
    LeaderElectionCommand) tool=leader-election ;;
    ReassignPartitionsCommand) tool=reassign ;;
    MetadataQuorumCommand) tool=metadata-quorum ;;
    StorageTool) tool=storage ;;
    DumpLogSegments) tool=dump-log ;;
    AclCommand) tool=acls ;;
    DelegationTokenCommand) tool=delegation-tokens ;;
    Kafka) tool=server ;;
    "") echo "USAGE: $0 classname [opts]" >&2; exit 1 ;;
    *) tool= ;;
esac
# shellcheck disable=SC2086 # The flags are a list of words.
if [ -n "$tool" ] && [ -z "$flags" ]; then
    exec "$bin/kedge" "$tool" "$@"
elif [ "$tool" = server ]; then
    exec "$bin/kedge" start-node "$(dirname "$bin")" $flags "$@"
else
    exec "$bin/apache-tool.sh" kafka-run-class.sh $flags "$class" "$@"
fi
