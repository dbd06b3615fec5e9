# shellcheck shell=bash
# The parts of `scripts/test.sh --long`. Source it.
#
# The tests are sorted into groups, and each group is cut into as many parts as it needs to stay within PART_MINUTES on two cores.
# If a part reaches that limit, raise its group's number of parts.

# shellcheck disable=SC2034 # For the script that sources this.
PART_MINUTES=30
LONG_GROUPS=(
    fast:3 zookeeper:1 real:4 faults:4 versions:7 apache:4 scale:1 hosts:8 kubernetes:9
    chaos-kedge:2 chaos-combined:3 chaos-apache-brokers:3 chaos-offline:2
)

# long_parts [GROUP | PART]: prints the parts with this name, or all. The part `faults-2` is the second of the group `faults`.
long_parts() {
    local entry group number
    for entry in "${LONG_GROUPS[@]}"; do
        group=${entry%:*}
        for number in $(seq "${entry#*:}"); do
            case "${1:-$group}" in "$group" | "$group-$number") echo "$group-$number" ;; esac
        done
    done
}

# long_filter GROUP: prints the nextest filter of a group of real-process tests. `real` takes whatever the others leave.
long_filter() {
    local chaos='test(/::chaos::|::long_chaos::\w+::/)' apache='test(clients::apache_tests::all_classes::)' zookeeper='test(real_ensemble::)'
    local faults='test(/^\w+::(power_loss|lost_replica|link_failures|combined|kill_matrix|long_(apache_in_dual|changing_voters|deleted_topics|disk_faults|groups|lost_replica|network_faults|repair_with_apache|undo))::|::long_chaos::\w+$/)'
    local versions='test(/^\w+::(apache_4|apache_brokers|ladder|legacy_tools|n_minus_one|plan|rolling|long_(converted_files|kafka_4_levels|offline|old_java_clients|status|streams|tiered_storage|zookeeper_versions))::/)'
    local scale='test(/^\w+::long_(large_migration|rehearsal)::/)' route=${1#chaos-}
    local hosts='test(::long_systemd::)' kubernetes='test(::long_kubernetes::)'
    case "$1" in
        chaos-*) echo "$chaos & test(::${route//-/_}::run_)" ;;
        real) echo "not ($chaos | $apache | $zookeeper | $faults | $versions | $scale | $hosts | $kubernetes)" ;;
        *) echo "${!1}" ;;
    esac
}

# long_slice PART: prints the argument of nextest's --partition.
long_slice() { echo "slice:${1##*-}/$(long_parts "${1%-*}" | wc -l)"; }
