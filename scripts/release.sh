#!/usr/bin/env bash
# Builds a release: the tarball, the Debian package, the container image, the debug information and their checksums.
#
#   scripts/release.sh [DIR]      writes them to DIR, which must be empty or new (default: target/dist/release)
#
# All three have the binary of scripts/portable.sh, the manual and the dependencies' licences.
# Set KEDGE_BIN to package an existing binary instead.
set -euo pipefail
umask 022
here="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
# shellcheck source=scripts/lib/binary.sh
source "$here/scripts/lib/binary.sh"

fail() { echo "$*" >&2; exit 1; }

[[ $# -le 1 && ${1:-} != -* ]] || fail "usage: scripts/release.sh [DIR]"
out=$(realpath -m "${1:-${CARGO_TARGET_DIR:-$here/target}/dist/release}")
mkdir -p "$out"
[ -z "$(ls -A "$out")" ] || fail "$out is not empty. Remove it, or name another directory."
if [ -z "${KEDGE_BIN:-}" ] && [ -e "$here/.git" ]; then
    changes=$(git -C "$here" status --porcelain)
    [ -z "$changes" ] || fail "The checkout has uncommitted changes, so the release would not match the commit that it names."
fi
version=$(workspace_version "$here")
name="kedge-$version-linux-$(uname -m)"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# A build that fails leaves nothing in DIR.
files="$work/files"
mkdir "$files"

export KEDGE_EXTRA_DOCS="$work/documents"
mkdir "$KEDGE_EXTRA_DOCS"
manual=$("$here/scripts/manual.sh")
cp -R "$manual" "$KEDGE_EXTRA_DOCS/manual"
python3 "$here/scripts/licenses.py" >"$KEDGE_EXTRA_DOCS/THIRD-PARTY-LICENSES"

if [ -z "${KEDGE_BIN:-}" ]; then
    built=$("$here/scripts/portable.sh")
    export KEDGE_BIN="$work/kedge"
    split_debug_information "$built" "$files/$name.debug" "$KEDGE_BIN"
fi

"$here/scripts/dist.sh" "$work/kedge-$version" >/dev/null
tar --create --gzip --sort=name --owner=0 --group=0 --numeric-owner --file "$files/$name.tar.gz" --directory "$work" "kedge-$version"
package=$("$here/scripts/deb.sh" "$files")
KEDGE_DEB="$package" "$here/scripts/image.sh" "$files" >/dev/null
(cd "$files" && sha256sum kedge* >SHA256SUMS)

mv "$files"/* "$out"
echo "$("$KEDGE_BIN" --version), for glibc $(needed_glibc "$KEDGE_BIN") or later:"
ls -1 "$out"/*
