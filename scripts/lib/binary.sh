# shellcheck shell=bash
# What the packaging scripts do with a built binary. Source it.

# workspace_version CHECKOUT: prints the version of the binary that it builds.
workspace_version() {
    sed -n '/^\[workspace.package\]/,/^\[/s/^version = "\(.*\)"$/\1/p' "$1/Cargo.toml"
}

# needed_glibc BINARY: prints the oldest version of glibc that can load it.
needed_glibc() {
    objdump --private-headers "$1" | sed -n 's/.* GLIBC_\([0-9.]*\)$/\1/p' | sort --version-sort | tail -n 1
}

# split_debug_information BINARY DEBUG_FILE STRIPPED_BINARY: function names stay in the binary, for backtraces.
split_debug_information() {
    objcopy --only-keep-debug --compress-debug-sections "$1" "$2"
    objcopy --strip-debug --add-gnu-debuglink="$2" "$1" "$3"
}
