#!/usr/bin/env bash
# Builds the manual in docs/ as a website, checks it, and prints its directory. Open index.html there.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
source scripts/lib/setup.sh

site=$(realpath -m "${CARGO_TARGET_DIR:-target}/manual")
mdbook=$(setup_tool mdbook)
lychee=$(setup_tool lychee)

fail() { echo "$*" >&2; exit 1; }

# mdBook only warns of a mistake such as an unclosed <tag>, which hides text.
if ! warnings=$(MDBOOK_LOG=warn "$mdbook" build docs --dest-dir "$site" 2>&1) || [ -n "$warnings" ]; then fail "$warnings"; fi
rm "$site/book.toml"

cited_in() { grep -rhoIE '\bdocs/[A-Za-z0-9/-]+\.md' "$@" | sort -u; }

# Messages and comments cite pages by their paths. A page that a release has cited stays, or has a redirect in docs/book.toml.
cited_by_code=$(cited_in broker metadata migration scripts/dist)
pages=$(
    find docs -name '*.md' ! -name SUMMARY.md
    echo "$cited_by_code"
    cited_in compat-tests/released/cited-pages.txt
)
while read -r page; do
    name=${page#docs/}
    [ -e "$site/${name%.md}.html" ] || fail "$page is not in the manual. It has to exist, and to be listed in docs/SUMMARY.md."
done <<<"$pages"

"$lychee" --offline --include-fragments --no-progress README.md scripts/README.md "$site" >&2

# A redirect is not enough for today's code: the source tree and the Markdown copy of the manual have none.
while read -r page; do
    [ -e "$page" ] || fail "The code cites $page, which does not exist."
done <<<"$cited_by_code"
echo "$site"
