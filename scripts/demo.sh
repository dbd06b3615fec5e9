#!/usr/bin/env bash
# Sets up and runs the demo: a live cluster under load migrates from ZooKeeper to KRaft, rolls back, migrates again and is finalized.
# Then ZooKeeper is stopped, the finalization is undone into a new, empty ZooKeeper, and the cluster rolls back to that one.
#
#   scripts/demo.sh                  runs the migration
#   scripts/demo.sh --partitions N   migrates N partitions with three replicas each, using the release build (or KEDGE_BIN)
#   scripts/demo.sh --combined       runs the migration with three Kedge processes: the running brokers become the voters
#   scripts/demo.sh --spread         shows rebalancing instead: three brokers become five, two are drained, and one is replaced
#   scripts/demo.sh --to-apache      goes from Apache Kafka 2.0 on ZooKeeper to Apache Kafka 4.4, and leaves no Kedge process
#   scripts/demo.sh --apache-brokers migrates Apache Kafka 3.9 brokers under Kedge controllers, and ends on Apache Kafka 4.4 too
#   scripts/demo.sh --offline        stops Apache Kafka 2.0, converts it in place, and starts Apache Kafka 4.4; it writes no report
#
# The migrations use kedge migrate plan and kedge migrate run, with the example hook. Only the undo and the rollback after it are single
# commands. --to-apache and --apache-brokers also log how much time the runs have added to the restarts.
#
# The demo writes a log, and a report as HTML and JSON. KEDGE_REPORT sets their path, without the extension. The exit code is 0 only if
# no record was lost, duplicated, reordered or read at another offset, the metadata is unchanged, no broker restarted unexpectedly,
# and no client lost a connection unexpectedly. The producers slow down to what the cluster accepts. A demo that fails prints the cause,
# and keeps the logs of its nodes and clients.
set -euo pipefail
usage() { echo "usage: scripts/demo.sh [--combined | --spread | --to-apache | --apache-brokers | --offline | --partitions N]${1:+: $1}" >&2; exit 64; }
partitions=
case "$#:${1-}" in
    0: | 1:--combined | 1:--spread | 1:--to-apache | 1:--apache-brokers | 1:--offline) ;;
    2:--partitions)
        [[ $2 =~ ^[1-9][0-9]{0,8}$ ]] && [ "$2" -ge 5 ] || usage "N must be a number, 5 or more"
        partitions=$2 ;;
    *) usage ;;
esac
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# The demo is usually compiled once, so the incremental cache would only cost time and disk space.
export CARGO_INCREMENTAL="${CARGO_INCREMENTAL:-0}"
source scripts/lib/setup.sh
echo "==> Step 1 of 3: fetching ZooKeeper and the clients"
case "${1-}" in
    --to-apache) kedge_setup_demo kafka-2.0.0 kafka-4.4.0 ;;
    --apache-brokers) kedge_setup_demo kafka-4.4.0 ;;
    --offline) kedge_setup_demo zookeeper-3.4.14 kafka-2.0.0 kafka-4.4.0 ;;
    *) kedge_setup_demo ;;
esac

echo "==> Step 2 of 3: building Kedge and the demo (several minutes the first time)"
build=(--package kedge-compat-tests --features kedge-compat-tests/real-parts --example demo)
if [ -n "$partitions" ] && [ -z "${KEDGE_BIN-}" ]; then
    cargo build --release --package kedge-server --bin kedge
    KEDGE_BIN=$(realpath "${CARGO_TARGET_DIR:-target}/release/kedge")
    export KEDGE_BIN
fi
# One command for both: two would compile what they share twice.
if [ -z "${KEDGE_BIN-}" ]; then build+=(--package kedge-server --bin kedge); fi
cargo build "${build[@]}"

echo "==> Step 3 of 3: running the demo"
"${CARGO_TARGET_DIR:-target}/debug/examples/demo" "$@"
