# shellcheck shell=bash
# Decides which skipped tests fail a run. Source it.
#
# The chaos runs, the power losses and Apache Kafka's tests skip themselves if they cannot create network namespaces or loop devices.
# A fault in their set-up would look the same, and the run would pass without its main protection. So the probes below ask the machine
# independently, and such a skip is accepted only if the probe fails too. KEDGE_REQUIRE_RIGHTS=1 never accepts one.

may_use_namespaces() {
    [ -z "${KEDGE_NO_NAMESPACES:-}" ] || return 1
    unshare --net --mount sh -c 'ip link add br0 type bridge && ip link add one type veth peer name other'
}

may_use_loop_devices() {
    local directory status=0
    [ -z "${KEDGE_NO_LOOP_DEVICES:-}" ] || return 1
    directory=$(mktemp -d)
    { /sbin/mkfs.ext4 -q "$directory/image" 8M && unshare --mount mount -o loop "$directory/image" "$directory"; } || status=1
    rm -r "$directory"
    return "$status"
}

# probe_for SKIP: prints the probe for the permission that this skip says is missing, if it is about one.
probe_for() {
    case "$1" in
        *" in network namespaces: "* | "hosts of their own and "* | "an address of a second interface"* | "pods that change their"*)
            echo may_use_namespaces ;;
        "power loss: "* | "a real power loss of "*) echo may_use_loop_devices ;;
    esac
}

# is_listed SKIP FILE: whether a line of the file, as a shell pattern, matches the skip.
is_listed() {
    local pattern
    while IFS= read -r pattern; do
        # shellcheck disable=SC2053 # The right side is a pattern.
        if [[ $1 == $pattern ]]; then return 0; fi
    done <"$2"
    return 1
}

# check_skips LOG...: fails if these logs have a skip that is not acceptable on this machine.
check_skips() {
    local skip probe status=0
    while IFS= read -r skip; do
        probe=$(probe_for "$skip")
        if [ -z "$probe" ]; then
            if [ -z "${KEDGE_ALLOWED_SKIPS:-}" ] || is_listed "$skip" "$KEDGE_ALLOWED_SKIPS"; then continue; fi
            echo "FAILED: $KEDGE_ALLOWED_SKIPS does not allow this skip: $skip"
        elif [ -n "${KEDGE_REQUIRE_RIGHTS:-}" ]; then
            echo "FAILED: KEDGE_REQUIRE_RIGHTS is set, and a test has skipped this: $skip"
        elif "$probe" </dev/null >/dev/null 2>&1; then
            echo "FAILED: this machine has the permissions for it, but a test has skipped this: $skip"
        else
            continue
        fi
        status=1
    done < <(sed -n 's/^ *SKIPPED: //p' "$@" | sort -u)
    return "$status"
}
