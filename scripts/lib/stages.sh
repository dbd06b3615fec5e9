# Runs the stages of scripts/test.sh: a log for each, the time of each, one limit for all. Source it.

target_dir="${CARGO_TARGET_DIR:-target}"
mkdir -p "$target_dir"
target_dir="$(cd "$target_dir" && pwd)"
stage_logs="$target_dir/test-logs"
# A line for each stage that has ended: seconds, how busy the processors were in percent, name.
stage_times="$stage_logs/times"
stage_failures="$stage_logs/failures"
# What an interrupt has to end: it does not reach them by itself, a stage runs in a process group of its own.
stage_pids=()
FAILURE_TAIL_LINES=300

stages_interrupted() {
    if [ ${#stage_pids[@]} -gt 0 ]; then kill -TERM "${stage_pids[@]}" 2>/dev/null || true; wait "${stage_pids[@]}" || true; fi
    exit 130
}

# Time that the machine's processors worked and time that they had, in ticks since the boot.
processor_ticks() { awk '/^cpu / { for (i = 2; i <= 9; i++) all += $i; print all - $5 - $6, all; exit }' /proc/stat; }

# stages_begin MINUTES: forgets earlier logs and starts the clock.
stages_begin() {
    rm -rf "$stage_logs"
    mkdir -p "$stage_logs"
    touch "$stage_times"
    stages_limit_seconds=$(($1 * 60))
    stages_began=$SECONDS
    trap stages_interrupted INT TERM
}

# Whether nothing was wrong in a log but that something came too late: every panic in it, of a test or of a process whose log it shows, is
# a deadline that passed (kedge_real_parts::PartsError::Deadline).
stage_was_only_late() {
    awk '/ panicked at / { panics++; if ((getline line) > 0 && line ~ /an `Err` value: no .* after [0-9.]+m?s/) late++ }
         END { exit !(panics > 0 && panics == late) }' "$1"
}

# stage NAME COMMAND...: runs one stage; ends the whole run if it fails or if the time is up. With stage_attempts=2 before it a stage
# that was only late is run once more, under the name NAME-again, and the first failure is shown all the same: for tests of a dozen real
# processes with deadlines, on a machine whose two cores others share. A lost record, a difference or a panic of Kedge ends the run.
stage() {
    local name=$1 began=$SECONDS status=0 left log attempts=${stage_attempts:-1} busy_before all_before busy all
    shift
    log="$stage_logs/$name.log"
    left=$((stages_limit_seconds - (SECONDS - stages_began)))
    if [ "$left" -le 0 ]; then
        echo "FAILED: no time left for $name, the limit is $((stages_limit_seconds / 60)) minutes" >>"$stage_failures"
        [ -n "${stage_is_beside_others:-}" ] || stages_failed
        exit 1
    fi
    echo "==> $name: $*"
    read -r busy_before all_before < <(processor_ticks)
    timeout --kill-after=20 "$left" "$@" >"$log" 2>&1 </dev/null &
    stage_pids=($!)
    wait "${stage_pids[0]}" || status=$?
    stage_pids=()
    read -r busy all < <(processor_ticks)
    echo "$((SECONDS - began)) $((100 * (busy - busy_before) / (all - all_before + 1))) $name" >>"$stage_times"
    [ "$status" -ne 0 ] || return 0

    tail -n "$FAILURE_TAIL_LINES" "$log"
    if [ "$attempts" -gt 1 ] && stage_was_only_late "$log"; then
        echo "FAILED ONCE: $name ended with code $status, log: $log; it is run once more"
        stage_attempts=$((attempts - 1)) stage "$name-again" "$@"
        return
    fi
    {
        if [ "$status" -eq 124 ] || [ "$status" -eq 137 ]; then
            echo "FAILED: $name was stopped at the limit of $((stages_limit_seconds / 60)) minutes, log: $log"
        else
            echo "FAILED: $name ended with code $status, log: $log"
        fi
        grep -m 3 -A 4 ' panicked at ' "$log" | cut -c 1-900 || true
    } >>"$stage_failures"
    [ -n "${stage_is_beside_others:-}" ] || stages_failed
    exit 1
}

# The times, then what failed and why: who keeps only the end of the output has the cause.
stages_failed() {
    stages_table
    cat "$stage_failures"
}

# side_by_side COMMAND NAME...: calls COMMAND, which runs a stage, with each name, two at a time; ends the run after the last if one failed.
# For tests that mostly wait: for sessions to end, for leaders, for Java.
side_by_side() {
    local command=$1 lane lanes=() status=0 name
    shift
    for lane in 1 2; do
        (
            trap stages_interrupted INT TERM
            stage_pids=() stage_is_beside_others=1
            # Who makes the directory has the name.
            for name in "$@"; do if mkdir "$stage_logs/$name.taken" 2>/dev/null; then "$command" "$name"; fi; done
        ) &
        lanes+=($!)
    done
    stage_pids=("${lanes[@]}")
    for lane in "${lanes[@]}"; do wait "$lane" || status=1; done
    stage_pids=()
    if [ "$status" -ne 0 ]; then
        stages_failed
        exit 1
    fi
}

stages_table() {
    local seconds busy name
    echo
    echo "seconds  busy  stage"
    while read -r seconds busy name; do printf '%7d  %3d%%  %s\n' "$seconds" "$busy" "$name"; done <"$stage_times"
    printf '%7d        total\n' $((SECONDS - stages_began))
    echo
}

# Prints the times, what was left out, and cargo's closing line of every test program that ran a test.
stages_end() {
    local name log
    stages_table
    while read -r _ _ name; do
        log="$stage_logs/$name.log"
        grep '^SKIPPED: ' "$log" || true
        if grep -q '^test result:' "$log"; then
            echo "$name:"
            grep '^test result:' "$log" | grep -v ' 0 passed; 0 failed' || true
        fi
    done <"$stage_times"
}
