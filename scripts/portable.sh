#!/usr/bin/env bash
# Builds the binary of a release, and prints its path. It has Kerberos, and runs with glibc 2.17 or later.
#
# A binary normally needs the glibc of the machine that built it. Zig's C compiler and linker can target an older one.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/lib/setup.sh
source scripts/lib/binary.sh

GLIBC=2.17
ZIG_PACKAGES=(ziglang==0.17.1 cargo-zigbuild==0.25.1)
zig="$KEDGE_CACHE/zig"
host=$(rustc --print host-tuple)
# scripts/pgo.sh builds the same profile for the same target.
target_dir=$(realpath -m "${CARGO_TARGET_DIR:-target}/portable")
binary="$target_dir/$host/release-package/kedge"

(
    setup_lock
    setup_install "${KEDGE_KERBEROS_BUILD[@]}" binutils python3-venv
    [ -x "$zig/bin/pip" ] || python3 -m venv "$zig"
    "$zig/bin/pip" install --quiet --disable-pip-version-check --no-compile "${ZIG_PACKAGES[@]}"
) >&2
PATH="$zig/bin:$PATH" cargo zigbuild --locked --profile release-package --target "$host.$GLIBC" \
    --target-dir "$target_dir" --package kedge-server --bin kedge --features kerberos

needed=$(needed_glibc "$binary")
if ! printf '%s\n' "$needed" "$GLIBC" | sort --version-sort --check=quiet; then
    echo "$binary needs glibc $needed, but a release has to run with $GLIBC" >&2
    exit 1
fi
echo "$binary"
