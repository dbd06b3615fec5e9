#!/usr/bin/env bash
# Kedge's tests, with all the set-up that they need. scripts/lint.sh runs the linters.
#
#   scripts/test.sh                    the short run: the fast tests, then a selection of tests on real ZooKeeper and real Apache Kafka
#   scripts/test.sh --changed [COMMIT] the formatter, tidy, Clippy, and the fast tests of the packages that differ from the upstream
#                                      branch, or from COMMIT
#   scripts/test.sh --fast             the fast tests of all packages
#   scripts/test.sh --real NAME        the real-process tests whose name contains NAME; further arguments go to `cargo nextest run`
#   scripts/test.sh --long [PART]      every test in its long form, on the release build; or one part, or one group of parts
#   scripts/test.sh --parts            lists the parts of --long
#   scripts/test.sh --setup            only fetches the real parts and the tools (see scripts/lib/setup.sh)
#
# KEDGE_LONG=1 adds the tests of --long, and what they need, to --changed, --fast, --real and --setup.
# KEDGE_BIN=FILE gives the real-process tests an existing binary with Kerberos, such as that of a release.
# KEDGE_ALLOWED_SKIPS=FILE and KEDGE_REQUIRE_RIGHTS=1 make more skipped tests fail the run (see scripts/lib/skips.sh; not with --real).
#
# Each stage writes its output to a log in target/test-logs; the end of it is shown if the stage fails. The time of every
# stage is printed at the end. A run that passes its limit of minutes (KEDGE_TEST_MINUTES) is stopped and fails.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/lib/cargo.sh
source scripts/lib/changed.sh
source scripts/lib/long.sh
source scripts/lib/setup.sh
source scripts/lib/skips.sh
source scripts/lib/stages.sh

usage() { sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' scripts/test.sh >&2; exit 2; }
case "$#:${1:-}" in
    # Without the incremental cache, a first build is faster, and is shared with .ci/run and the demo.
    0:) mode=short; unset KEDGE_LONG; export KEDGE_SHORT=1 CARGO_INCREMENTAL="${CARGO_INCREMENTAL:-0}" ;;
    [12]:--changed | 1:--fast | *:--real | [12]:--long | 1:--parts | 1:--setup) mode=${1#--}; shift ;;
    *) usage ;;
esac
if [ "$mode" = long ]; then export KEDGE_LONG=1; fi

# A third of the fast tests' time is spent waiting for processes and timers.
fast_tests=("$KEDGE_NEXTEST" nextest run --profile fast --test-threads $(($(nproc) * 2)))
if [ -n "${KEDGE_LONG:-}" ]; then
    selection=(--workspace --features long) real_profile=long kedge=$target_dir/release/kedge
    fast_tests+=(--ignore-default-filter)
    # Built by itself, the binary has the features that users get and none that a test turns on.
    build_kedge=(cargo build --release --package kedge-server --bin kedge --features kerberos)
else
    selection=("${workspace[@]}" --features real-parts) real_profile=default kedge=$target_dir/debug/kedge
    build_kedge=("$kedge" --version)
fi
if [ -n "${KEDGE_BIN:-}" ]; then
    kedge=$(realpath "$KEDGE_BIN")
    build_kedge=("$kedge" --version)
    unset KEDGE_BIN
fi
all_fast_tests=("${fast_tests[@]}" "${selection[@]}" --lib --bins --test it)
doc_tests=(cargo test "${selection[@]}" --doc)
build_real_tests=(cargo build "${selection[@]}" --bin kedge --test real --example class_archives)
class_archives=$target_dir/debug/examples/class_archives
real_tests=(env "KEDGE_BIN=$kedge" "$KEDGE_NEXTEST" nextest run --profile "$real_profile" "${selection[@]}" --test real)
# Followed by a function of scripts/lib/setup.sh, this runs it as a program, which a stage needs.
set_up=(bash -c 'set -euo pipefail; source scripts/lib/setup.sh; "$@"' set-up)

set_up_everything() {
    setup_fast_tests
    setup_real_tests
    if [ -n "${KEDGE_LONG:-}" ]; then setup_last_release; fi
}

begin() {
    stages_begin test "${KEDGE_TEST_MINUTES:-85}"
    stage tools "${set_up[@]}" setup_fast_tests
}

end() {
    stages_end
    check_skips "$stage_logs"/*.log
}

# prepare_real_tests BUILD...: fetches the real parts while the build runs.
prepare_real_tests() {
    background_stage set-up "${set_up[@]}" setup_real_tests
    stage build "$@"
    wait_for_background_stage
}

test_changed() {
    local base directories directory packages=() targets=()
    base=$(changed_base "$@")
    directories=$(changed_packages "$base")
    echo "Comparing with $(git log -1 --format='%h (%s)' "$base")"
    for directory in $directories; do
        if [ "$directory" = compat-tests/codec-differential ] && [ -z "${KEDGE_LONG:-}" ]; then continue; fi
        packages+=(--package "$(sed -n '0,/^name = /s/^name = "\(.*\)"/\1/p' "$directory/Cargo.toml")")
        if [ -f "$directory/src/lib.rs" ]; then targets+=(--lib); fi
        if [ -f "$directory/src/main.rs" ]; then targets+=(--bins); fi
        if [ -d "$directory/tests/it" ]; then targets+=(--test=it); fi
    done
    begin
    rust_style_stages
    if [ ${#targets[@]} -eq 0 ]; then
        echo "No package with fast tests has changed."
    else
        mapfile -t targets < <(printf '%s\n' "${targets[@]}" | sort -u)
        packages+=(--package kedge-test-features --features kedge-test-features/real-parts)
        stage fast-tests "${fast_tests[@]}" --no-tests=pass "${packages[@]}" "${targets[@]}"
        if [[ " ${targets[*]} " == *" --lib "* ]]; then stage doc-tests cargo test "${packages[@]}" --doc; fi
    fi
    end
}

# A failed part does not keep the others from running.
test_long() {
    local parts part group command failed=0
    parts=$(long_parts "$@")
    [ -n "$parts" ] || usage
    begin
    if grep -q '^fast-' <<<"$parts"; then
        stage build-fast cargo test --no-run "${selection[@]}" --lib --bins --test it
        stage doc-tests "${doc_tests[@]}"
    fi
    if grep -qv '^fast-' <<<"$parts"; then
        prepare_real_tests "${build_real_tests[@]}"
        stage class-archives "$class_archives"
        stage build-kedge "${build_kedge[@]}"
    fi
    if grep -qE '^(chaos|hosts|kubernetes)-' <<<"$parts"; then stage last-release "${set_up[@]}" setup_last_release; fi
    for part in $parts; do
        group=${part%-*}
        case "$group" in
            fast) command=("${all_fast_tests[@]}" --partition "$(long_slice "$part")") ;;
            # These tests share one ensemble per process. Nextest would start a process, and so three JVMs, for each of them.
            zookeeper) command=(cargo test "${selection[@]}" --test real -- real_ensemble:: --test-threads=1) ;;
            *) command=("${real_tests[@]}" --filterset "$(long_filter "$group")" --partition "$(long_slice "$part")") ;;
        esac
        stages_limit "${KEDGE_TEST_MINUTES:-$PART_MINUTES}"
        stage_run "$part" "${command[@]}" || failed=1
    done
    if [ "$failed" -ne 0 ]; then stages_failed; fi
    end
}

case "$mode" in
    changed) test_changed "$@" ;;
    long) test_long "$@" ;;
    parts) long_parts ;;
    setup) set_up_everything ;;
    real)
        set_up_everything
        "${build_real_tests[@]}"
        "${build_kedge[@]}"
        "$class_archives"
        exec "${real_tests[@]}" --ignore-default-filter "$@"
        ;;
    fast)
        begin
        stage fast-tests "${all_fast_tests[@]}"
        stage doc-tests "${doc_tests[@]}"
        end
        ;;
    short)
        begin
        # Clippy checks the other examples, and no test runs them.
        prepare_real_tests cargo build "${selection[@]}" --bins --tests --example class_archives
        background_stage class-archives "$class_archives"
        stage fast-tests "${all_fast_tests[@]}"
        stage doc-tests "${doc_tests[@]}"
        wait_for_background_stage
        stage real-tests "${real_tests[@]}"
        end
        ;;
esac
