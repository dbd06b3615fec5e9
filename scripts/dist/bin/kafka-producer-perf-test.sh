#!/bin/sh
# Replaces the Apache Kafka script of the same name. Run `kedge producer-perf-test --help` for the options.
exec "$(dirname "$(readlink -f "$0")")/kedge" producer-perf-test "$@"
