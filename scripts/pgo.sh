#!/usr/bin/env bash
# Builds a release with profile-guided optimization (PGO), and prints the path of the binary.
#
#   scripts/pgo.sh      builds twice, with the features in KEDGE_FEATURES, and runs scripts/pgo-training.sh in between
#
# It needs llvm-profdata in the version of rustc's LLVM. It installs that with rustup, unless LLVM_PROFDATA names it.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
host=$(rustc --print host-tuple)
target_dir=$(realpath -m "${CARGO_TARGET_DIR:-target}")
binary="$target_dir/$host/release-package/kedge"
profiles="$target_dir/pgo"

if [ -n "${RUSTFLAGS+set}${CARGO_ENCODED_RUSTFLAGS+set}" ]; then
    echo "RUSTFLAGS would replace the flags that turn PGO on. Put your flags into CARGO_BUILD_RUSTFLAGS instead." >&2
    exit 1
fi
if [ -z "${LLVM_PROFDATA:-}" ]; then
    LLVM_PROFDATA="$(rustc --print sysroot)/lib/rustlib/$host/bin/llvm-profdata"
    [ -x "$LLVM_PROFDATA" ] || rustup component add llvm-tools >&2
fi

# With --target, the flag does not reach build scripts and procedural macros.
build_with() {
    cargo build --locked --profile release-package --target "$host" --config "build.rustflags=['$1']" \
        --package kedge-server --bin kedge --features "${KEDGE_FEATURES:-}"
}

rm -rf "$profiles"
mkdir -p "$profiles"
build_with -Cprofile-generate
scripts/pgo-training.sh "$binary" "$profiles" >&2
# With --sparse, a function that the training has not reached is optimized as usual, and not for size.
"$LLVM_PROFDATA" merge --sparse --output "$profiles/kedge.profdata" "$profiles"/*.profraw
build_with "-Cprofile-use=$profiles/kedge.profdata"
echo "$binary"
