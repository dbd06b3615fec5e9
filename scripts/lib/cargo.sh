# shellcheck shell=bash
# How scripts/test.sh and scripts/lint.sh call cargo. Source it.
#
# Every command selects kedge-test-features, so all of them compile the same code with the same features, and share the results.

# The comparison with the crate kafka-protocol compiles a second, far larger codec.
workspace=(--workspace --exclude kedge-codec-differential)

# The formatter, tidy and Clippy. Clippy compiles every target, so it also shows whether the dependents of a change still compile.
rust_style_stages() {
    stage format cargo fmt --all --check
    # Tidy reads the dependency tree offline.
    stage fetch cargo fetch --locked
    stage tidy cargo xtask tidy
    stage clippy cargo clippy "${workspace[@]}" --features long --lib --bins --tests --examples -- -D warnings
}
