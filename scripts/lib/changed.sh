# shellcheck shell=bash
# Finds the packages that `scripts/test.sh --changed` tests. Source it.

# changed_base [COMMIT]: prints the commit with which to compare. Without an upstream branch, that is where this checkout began.
changed_base() {
    local upstream
    if [ $# -gt 0 ]; then git merge-base HEAD "$1"; return; fi
    for upstream in '@{upstream}' origin/HEAD origin/main "$(git log --walk-reflogs --format=%H HEAD | tail -n 1)"; do
        if git rev-parse --quiet --verify "$upstream^{commit}" >/dev/null 2>&1; then git merge-base HEAD "$upstream"; return; fi
    done
    echo "This branch has no upstream. Name the commit to compare with: scripts/test.sh --changed COMMIT" >&2
    return 1
}

# changed_packages BASE: prints the directory of each package with a file that differs from BASE, committed or not.
changed_packages() {
    local path
    { git diff -z --name-only --no-renames "$1" && git ls-files -z --others --exclude-standard; } | while IFS= read -r -d '' path; do
        while [[ $path == */* ]]; do
            path=${path%/*}
            if [ -f "$path/Cargo.toml" ]; then echo "$path"; break; fi
        done
    done | sort -u
}
