#!/bin/sh
# Apache's flags and texts; `kedge transactions --help` lists what is there.
exec "$(dirname "$(readlink -f "$0")")/kedge" transactions "$@"
