#!/bin/sh
# Replaces the Apache Kafka script of the same name. Run `kedge groups --help` for the options.
exec "$(dirname "$(readlink -f "$0")")/kedge" groups --streams "$@"
