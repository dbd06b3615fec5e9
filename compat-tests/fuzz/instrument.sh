#!/bin/sh
# The RUSTC_WORKSPACE_WRAPPER of `cargo xtask fuzz`: adds the coverage instrumentation that guides libFuzzer.
# Cargo applies it to Kedge's own crates only and keeps their output apart, so dependencies are shared with the debug build.
exec "$@" \
    -C opt-level=0 \
    -C passes=sancov-module \
    -C llvm-args=-sanitizer-coverage-level=3 \
    -C llvm-args=-sanitizer-coverage-inline-8bit-counters \
    -C llvm-args=-sanitizer-coverage-pc-table \
    -C llvm-args=-sanitizer-coverage-trace-compares
