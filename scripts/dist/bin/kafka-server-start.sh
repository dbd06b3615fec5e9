#!/bin/sh
# Starts a node. Arguments: [-daemon] [-name NAME] [-loggc] server.properties [--override key=value]...
tree=$(dirname "$(dirname "$(readlink -f "$0")")")
exec "$tree/bin/kedge" start-node "$tree" "$@"
