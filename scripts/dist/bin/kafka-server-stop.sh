#!/bin/sh
# Stops only the nodes that this installation's kafka-server-start.sh started. Arguments: [--process-role=ROLES | --node-id=ID]
tree=$(dirname "$(dirname "$(readlink -f "$0")")")
exec "$tree/bin/kedge" stop-node "$tree" "$@"
