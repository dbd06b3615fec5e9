#!/bin/sh
# Replaces the Apache Kafka script of the same name. Run `kedge e2e-latency --help` for the options.
exec "$(dirname "$(readlink -f "$0")")/kedge" e2e-latency "$@"
