#!/bin/sh
# An example hook for kedge migrate run, for nodes that run as plain processes. docs/run.md describes the arguments.
#
# It keeps these files for node ID, in the directory "nodes" beside this script:
#   ID.sh       You write this one for each broker. It must exec the broker's original command, in the foreground.
#   ID.script   The path of the script that replaces ID.sh.
#   ID.pid      The ID and the start time of the process.
#   ID.log      Its output.
#
# Start each broker with "local-hook.sh start ID", also at boot. Run the hook as the nodes' user, with sudo=false in the inventory.
set -eu
node="$(dirname "$0")/nodes/$2"

# Prints the ID and the start time of a process that has not exited.
identity() {
    sed 's/(.*)//' "/proc/$1/stat" 2>/dev/null | awk '$2 != "Z" || $19 > 1 { print $1, $21 }'
}

pid=
if [ -s "$node.pid" ] && read -r candidate _ <"$node.pid" && [ "$(identity "$candidate")" = "$(cat "$node.pid")" ]; then
    pid=$candidate
fi
script=
if [ -e "$node.script" ]; then script=$(cat "$node.script"); fi

case $1 in
status)
    printf 'pid=%s\nscript=%s\n' "$pid" "$script"
    ;;
stop)
    # The hook is called again after an interruption, and signals each process only once.
    if [ -n "$pid" ] && ! cmp -s "$node.pid" "$node.stopping"; then
        kill "$pid"
        cp "$node.pid" "$node.stopping"
    fi
    ;;
configure)
    printf '%s' "${3:-}" >"$node.new"
    sync "$node.new"
    mv "$node.new" "$node.script"
    sync "$(dirname "$node")"
    ;;
start)
    if [ -z "$pid" ]; then
        setsid /bin/sh "${script:-$node.sh}" >>"$node.log" 2>&1 </dev/null &
        identity $! >"$node.pid"
    fi
    ;;
*)
    echo "usage: $0 status|stop|configure|start ID [SCRIPT]" >&2
    exit 64
    ;;
esac
