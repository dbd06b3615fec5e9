#!/usr/bin/env bash
# Kedge's tests, with all the set-up that they need.
#
#   scripts/test.sh                what CI runs: style, fast tests, then the tests on real ZooKeeper and real Apache Kafka
#   scripts/test.sh --fast         style and fast tests; needs nothing but cargo
#   scripts/test.sh --long         what CI runs and the tests that it has no time for, on the release build
#   scripts/test.sh --long PART    one part of --long: fast, real, faults, versions, apache, scale, or chaos-ROUTE for the chaos
#                                  runs of the route kedge, combined, apache-brokers or offline
#   scripts/test.sh --real NAME    only the real-process tests whose name contains NAME; further arguments go to `cargo nextest run`
#   scripts/test.sh --setup        only fetches the real parts and the tools (see scripts/lib/setup.sh)
#
# KEDGE_LONG=1 adds the tests of --long, and what they need, to any mode but --fast.
# KEDGE_BIN=FILE gives the real-process tests an existing binary with Kerberos, such as that of a release.
# KEDGE_ALLOWED_SKIPS=FILE fails a run in which a test skips something that FILE does not list (not with --real).
#
# Each stage writes its output to a log in target/test-logs; the end of it is shown if the stage fails. The time of every
# stage is printed at the end. A run that passes its limit of minutes (KEDGE_TEST_MINUTES) is stopped and fails.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/lib/cargo.sh
source scripts/lib/stages.sh
source scripts/lib/setup.sh

usage() { sed -n '2,/^set /{/^#/s/^# \{0,1\}//p}' scripts/test.sh >&2; exit 2; }
part=all
case "$#:${1:-}" in
    0:) mode=full ;;
    1:--fast | 1:--long | 1:--setup | *:--real) mode=${1#--}; shift ;;
    2:--long) mode=long part=$2 ;;
    *) usage ;;
esac
# The real-process tests of each part, as nextest filters. `real` takes whatever the others leave, so the parts add up to the whole.
chaos='test(/::chaos::|::long_chaos::\w+::/)'
faults='test(/^\w+::(power_loss|lost_replica|link_failures|combined|kill_matrix|long_(apache_in_dual|changing_voters|deleted_topics|disk_faults|lost_replica|network_faults|repair_with_apache|undo))::|::long_chaos::\w+$/)'
versions='test(/^\w+::(apache_4|apache_brokers|ladder|legacy_tools|n_minus_one|plan|long_(converted_files|offline|old_java_clients|streams|tiered_storage|zookeeper_versions))::/)'
apache='test(clients::apache_tests::)'
scale='test(/^\w+::long_(figures|kubernetes|large_move|rehearsal|systemd)::/)'
case "$part" in
    all | fast) filter='all()' ;;
    faults | versions | apache | scale) filter=${!part} ;;
    chaos-kedge | chaos-combined | chaos-apache-brokers | chaos-offline) route=${part#chaos-} filter="$chaos & test(::${route//-/_}::run_)" ;;
    real) filter="not ($faults | $versions | $apache | $scale | $chaos)" ;;
    *) usage ;;
esac
if [ "$mode" = long ]; then export KEDGE_LONG=1; fi
if [ -n "${KEDGE_LONG:-}" ]; then
    real_feature=real-parts,long kedge_profile=release nextest_profile=long minutes=360
else
    real_feature=real-parts kedge_profile=release-test nextest_profile=default minutes=85
fi

# Every build of tests in a run selects the same packages and features, so that nothing is compiled twice. Crash points do nothing
# unless a test's environment arms them. Clippy sees the real-process tests in every mode.
clippy_features=kedge-server/crash-points,real-parts,long
selection=(--workspace)
# The differential test compiles a second, far larger codec.
if [ "$mode" = fast ] || [ -z "${KEDGE_LONG:-}" ]; then selection+=(--exclude kedge-codec-differential); fi
if [ "$mode" = fast ]; then
    selection+=(--features kedge-server/crash-points)
else
    selection+=(--features "kedge-server/crash-points,$real_feature")
    clippy_features+=,kedge-server/kerberos
fi
# Built by itself, the binary has the features that users get and none that a test turns on.
build_kedge=(cargo build --profile "$kedge_profile" --package kedge-server --bin kedge --features kerberos)
kedge=$(realpath -m "${KEDGE_BIN:-$target_dir/$kedge_profile/kedge}")
if [ -n "${KEDGE_BIN:-}" ]; then build_kedge=("$kedge" --version); fi
unset KEDGE_BIN
class_archives="$target_dir/debug/examples/class_archives"
real_tests=(env "KEDGE_BIN=$kedge" "$KEDGE_NEXTEST" nextest run --profile "$nextest_profile" "${selection[@]}" --test real)

runs_part() { [ "$part" = all ] || [ "$part" = "$1" ]; }
needs_last_release() { [ -n "${KEDGE_LONG:-}" ] && [[ $part = all || $part = chaos-* ]]; }

style_and_fast_tests() {
    stage clippy cargo clippy --workspace --exclude kedge-codec-differential --all-targets --features "$clippy_features" -- -D warnings
    stage tidy "$target_dir/debug/xtask" tidy
    stage codegen "$target_dir/debug/xtask" codegen --check
    stage fast-tests cargo test "${selection[@]}" --lib --bins --test it
    stage doc-tests cargo test "${selection[@]}" --doc
}

case "$mode" in
    setup)
        kedge_setup_tests
        setup_test_tools
        if needs_last_release; then setup_last_release; fi
        bash scripts/lint.sh --setup
        ;;
    real)
        kedge_setup_tests
        setup_real_test_tools
        if needs_last_release; then setup_last_release; fi
        cargo build "${selection[@]}" --bin kedge --test real --example class_archives
        "${build_kedge[@]}"
        "$class_archives"
        exec "${real_tests[@]}" --ignore-default-filter "$@"
        ;;
    fast)
        stages_begin "${KEDGE_TEST_MINUTES:-$minutes}"
        stage format cargo fmt --all --check
        stage build-tests cargo test "${selection[@]}" --no-run
        style_and_fast_tests
        stages_end
        ;;
    full | long)
        stages_begin "${KEDGE_TEST_MINUTES:-$minutes}"
        stage format cargo fmt --all --check
        background_stage set-up bash -c 'set -euo pipefail; source scripts/lib/setup.sh; kedge_setup_tests; setup_test_tools; bash scripts/lint.sh --setup'
        # Clippy checks the other examples, and no test runs them.
        stage build-tests cargo build "${selection[@]}" --bins --tests --example class_archives
        wait_for_background_stage

        # At the lowest priority, the build uses the processor time that the next stages leave.
        if [ "$part" != fast ]; then background_stage build-kedge nice -n 19 "${build_kedge[@]}"; fi
        if runs_part fast; then
            stage lint-scripts bash scripts/lint.sh
            stage dependencies scripts/dependencies.sh
            stage manual scripts/manual.sh
            style_and_fast_tests
        fi
        if [ "$part" != fast ]; then
            stage class-archives "$class_archives"
            if needs_last_release; then stage last-release bash -c 'set -euo pipefail; source scripts/lib/setup.sh; setup_last_release'; fi
            # These tests share one ensemble per process. Nextest would start a process, and so three JVMs, for each of them.
            if runs_part versions; then
                stage zookeeper-contract cargo test "${selection[@]}" --test real -- real_ensemble:: --test-threads=1
            fi
            wait_for_background_stage
            stage real-tests "${real_tests[@]}" --filterset "$filter" -- --skip real_ensemble::
        fi
        stages_end
        ;;
esac
