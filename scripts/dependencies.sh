#!/usr/bin/env bash
# Checks the dependencies against .cargo/deny.toml.
#
#   scripts/dependencies.sh                checks licences, duplicate versions and sources
#   scripts/dependencies.sh --advisories   checks the RustSec advisories, which it downloads; further arguments go to `cargo deny check`
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/lib/setup.sh

case "${1:-}" in
    "") checks=(licenses bans sources) ;;
    --advisories) checks=(advisories "${@:2}") ;;
    *) echo "usage: scripts/dependencies.sh [--advisories]" >&2; exit 2 ;;
esac
cargo_deny=$(setup_tool cargo-deny)
exec "$cargo_deny" --locked check --deny warnings "${checks[@]}"
