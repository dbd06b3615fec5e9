# Runs the stages of scripts/test.sh and scripts/lint.sh: a log for each, the time of each, one limit for all. Source it.

target_dir="${CARGO_TARGET_DIR:-target}"
mkdir -p "$target_dir"
target_dir="$(cd "$target_dir" && pwd)"
FAILURE_TAIL_LINES=300

# Stops the stages that still run. Each has a process group of its own, so an interrupt does not reach it by itself.
stages_stop() {
    local pids
    mapfile -t pids < <(jobs -pr)
    if [ ${#pids[@]} -gt 0 ]; then kill -TERM "${pids[@]}" 2>/dev/null || true; wait "${pids[@]}" || true; fi
}

stages_interrupted() {
    stages_stop
    exit 130
}

# Time that the machine's processors worked and time that they had, in ticks since the boot.
processor_ticks() { awk '/^cpu / { for (i = 2; i <= 9; i++) all += $i; print all - $5 - $6, all; exit }' /proc/stat; }

# stages_begin NAME MINUTES: forgets the earlier logs of this name and starts the clock.
stages_begin() {
    stage_logs="$target_dir/$1-logs"
    # A line for each stage that has ended: seconds, how busy the processors were in percent, name.
    stage_times="$stage_logs/times"
    stage_failures="$stage_logs/failures"
    rm -rf "$stage_logs"
    mkdir -p "$stage_logs"
    touch "$stage_times"
    stages_began=$SECONDS
    stages_limit "$2"
    trap stages_interrupted INT TERM
}

# stages_limit MINUTES: gives the following stages this long, together.
stages_limit() {
    stages_limit_seconds=$(($1 * 60))
    stages_deadline=$((SECONDS + stages_limit_seconds))
}

# stage NAME COMMAND...: runs one stage; ends the whole run if it fails or if the time is up.
stage() { stage_run "$@" || stages_failed; }

# background_stage NAME COMMAND...: starts a stage that runs beside the next ones, until wait_for_background_stage.
background_stage() {
    (trap stages_interrupted INT TERM; stage_run "$@") &
    background_stage_pid=$!
}

wait_for_background_stage() { wait "$background_stage_pid" || stages_failed; }

stage_run() {
    local name=$1 began=$SECONDS status=0 left log busy_before all_before busy all
    shift
    log="$stage_logs/$name.log"
    left=$((stages_deadline - SECONDS))
    if [ "$left" -le 0 ]; then
        echo "FAILED: no time left for $name, the limit is $((stages_limit_seconds / 60)) minutes" >>"$stage_failures"
        return 1
    fi
    echo "==> $name: $*"
    read -r busy_before all_before < <(processor_ticks)
    timeout --kill-after=20 "$left" "$@" >"$log" 2>&1 </dev/null &
    wait $! || status=$?
    read -r busy all < <(processor_ticks)
    echo "$((SECONDS - began)) $((100 * (busy - busy_before) / (all - all_before + 1))) $name" >>"$stage_times"
    [ "$status" -ne 0 ] || return 0

    tail -n "$FAILURE_TAIL_LINES" "$log"
    {
        if [ "$status" -eq 124 ] || [ "$status" -eq 137 ]; then
            echo "FAILED: $name was stopped at the limit of $((stages_limit_seconds / 60)) minutes, log: $log"
        else
            echo "FAILED: $name ended with code $status, log: $log"
        fi
        # Before nextest's summary, the log has the output of passing tests, some of which expect a panic.
        tail -n "+$(grep -n -m 1 '^ *Summary \[' "$log" | cut -d: -f1 | grep . || echo 1)" "$log" |
            grep -m 3 -A 4 ' panicked at ' | cut -c 1-900 || true
    } >>"$stage_failures"
    return 1
}

# The times, then what failed and why: who keeps only the end of the output has the cause.
stages_failed() {
    stages_stop
    stages_table
    cat "$stage_failures"
    exit 1
}

stages_table() {
    local seconds busy name
    echo
    echo "seconds  busy  stage"
    while read -r seconds busy name; do printf '%7d  %3d%%  %s\n' "$seconds" "$busy" "$name"; done <"$stage_times"
    printf '%7d        total\n' $((SECONDS - stages_began))
    echo
}

# Prints the times, what was left out, and the closing line of every test program that ran a test.
stages_end() {
    local name log closing_line='^test result:|^ *Summary \['
    stages_table
    while read -r _ _ name; do
        log="$stage_logs/$name.log"
        sed -n 's/^ *SKIPPED: /SKIPPED: /p' "$log" | sort -u
        if grep -qE "$closing_line" "$log"; then
            echo "$name:"
            grep -E "$closing_line" "$log" | grep -v ' 0 passed; 0 failed' || true
        fi
    done <"$stage_times"
}
