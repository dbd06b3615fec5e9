#!/bin/sh
# Apache's way to call a tool by its Java class, for the tools that are here: kafka-run-class.sh kafka.tools.GetOffsetShell FLAGS
class=${1:-}
[ $# = 0 ] || shift
case "${class##*.}" in
    GetOffsetShell) tool=get-offsets ;;
    TopicCommand) tool=topics ;;
    ConfigCommand) tool=configs ;;
    ConsumerGroupCommand) tool=groups ;;
    ConsoleConsumer) tool=consume ;;
    ConsoleProducer) tool=produce ;;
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
    Kafka) tool=server ;;
    "") echo "USAGE: $0 classname [opts]" >&2; exit 1 ;;
    *) echo "Error: Could not find or load main class $class: there is no JVM, and no command of kedge stands for it" >&2; exit 1 ;;
esac
exec "$(dirname "$(readlink -f "$0")")/kedge" "$tool" "$@"
