#!/usr/bin/env bash
# All linters, with the set-up that they need: the formatter, tidy, Clippy, the generated code, the scripts, the dependencies and the
# manual. Each writes its output to a log in target/lint-logs.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/lib/cargo.sh
source scripts/lib/stages.sh

if [ $# -gt 0 ]; then echo "usage: scripts/lint.sh" >&2; exit 2; fi

stages_begin lint 30
# Clippy also sees the code of the feature `kerberos`.
stage set-up bash -c 'source scripts/lib/setup.sh; setup_kerberos_build'
stage scripts scripts/lint/scripts.sh
stage dependencies scripts/dependencies.sh
stage manual scripts/manual.sh
rust_style_stages
stage codegen cargo xtask codegen --check
stages_end
