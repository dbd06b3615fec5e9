#!/bin/sh
# Apache's flags and texts; `kedge delete-records --help` lists what is there.
exec "$(dirname "$(readlink -f "$0")")/kedge" delete-records "$@"
