#!/bin/sh
# Replaces the Apache Kafka script of the same name. Run `kedge consumer-perf-test --help` for the options.
exec "$(dirname "$(readlink -f "$0")")/kedge" consumer-perf-test "$@"
