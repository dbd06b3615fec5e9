#!/usr/bin/env bash
# Runs the workload from which scripts/pgo.sh takes its profile: three nodes on loopback, and Kedge's own load tools.
#
#   scripts/pgo-training.sh BINARY DIR [RECORDS]     writes the nodes' profiles to DIR; each load has RECORDS records (default: 100000)
set -euo pipefail
kedge=$1
profiles=$2
records=${3:-100000}
work=$(mktemp -d)
# An address of its own keeps the ports apart from those of other clusters on this machine.
address="127.$((RANDOM % 200 + 20)).$((RANDOM % 256)).1"
bootstrap="$address:19091"
nodes=()

clean_up() {
    local status=$?
    [ "$status" -eq 0 ] || tail "$work"/*.log >&2 || true
    [ "${#nodes[@]}" -eq 0 ] || kill -KILL "${nodes[@]}" 2>/dev/null || true
    wait
    rm -rf "$work"
}
trap clean_up EXIT

# The tools' own profiles would distort that of the nodes.
tool() {
    LLVM_PROFILE_FILE="$work/tool.profraw" timeout 300 "$kedge" "$@" >/dev/null
}

format_node() {
    cat >"$work/$1.properties" <<PROPERTIES
process.roles=broker,controller
node.id=$1
controller.quorum.voters=1@$address:19191,2@$address:19192,3@$address:19193
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://$address:1909$1,CONTROLLER://$address:1919$1
kedge.admin.listen=$address:1929$1
log.dirs=$work/$1
group.initial.rebalance.delay.ms=0
controlled.shutdown.enable=false
PROPERTIES
    tool storage format --cluster-id cGdvLXRyYWluaW5nLTAwMQ --config "$work/$1.properties"
}

start_nodes() {
    local id
    for id in 1 2 3; do
        LLVM_PROFILE_FILE="$profiles/%p.profraw" "$kedge" server "$work/$id.properties" >"$work/$id.log" 2>&1 &
        nodes+=("$!")
    done
    local deadline=$((SECONDS + 60))
    for id in 1 2 3; do
        until grep -qs 'Kafka Server started' "$work/$id.log"; do
            if [ "$SECONDS" -ge "$deadline" ]; then
                echo "node $id did not start" >&2
                exit 1
            fi
            sleep 0.1
        done
    done
}

# A node writes its profile when it exits.
stop_nodes() {
    local node
    kill -TERM "${nodes[@]}"
    for node in "${nodes[@]}"; do
        wait "$node"
    done
    nodes=()
}

# create TOPIC PARTITIONS REPLICAS
create() {
    tool topics --bootstrap-server "$bootstrap" --create --topic "$1" --partitions "$2" --replication-factor "$3"
}

# produce TOPIC RECORD_SIZE PROPERTY...
produce() {
    tool producer-perf-test --topic "$1" --record-size "$2" --num-records "$records" --throughput 20000 \
        --producer-props "bootstrap.servers=$bootstrap" "${@:3}"
}

for id in 1 2 3; do
    format_node "$id"
done
start_nodes
create single 6 1
create replicated 6 3
create wide "$((records / 50 + 1))" 3
produce single 1024 acks=1 batch.size=4096
produce single 100 acks=1
produce replicated 1024 acks=all batch.size=4096
produce wide 100 acks=all batch.size=1024
produce replicated 100 acks=all compression.type=zstd
for topic in single replicated wide; do
    tool consumer-perf-test --bootstrap-server "$bootstrap" --topic "$topic" --messages "$records"
done
tool e2e-latency "$bootstrap" replicated "$((records / 5 + 1))" all 100
stop_nodes
