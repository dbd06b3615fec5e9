#!/usr/bin/env bash
# Builds a Debian package from the distribution of scripts/dist.sh.
#
#   scripts/deb.sh [DIR]      writes DIR/kedge_VERSION_ARCH.deb (default DIR: target/dist)
#
# Set KEDGE_BIN to use an existing binary. Otherwise the script installs the Kerberos build dependencies and builds a release with Kerberos.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
out="${1:-${CARGO_TARGET_DIR:-$here/target}/dist}"
source "$here/scripts/lib/binary.sh"
version=$(workspace_version "$here")
arch=$(dpkg --print-architecture)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

tree="$work/tree"
if [ -z "${KEDGE_BIN:-}" ]; then
    source "$here/scripts/lib/setup.sh"
    setup_install "${KEDGE_KERBEROS_BUILD[@]}" >&2
fi
KEDGE_FEATURES=kerberos "$here/scripts/dist.sh" "$tree" >&2
root="$work/root"
install -d -m 755 "$root/DEBIAN" "$root/usr/lib/kedge/bin" "$root/etc/kedge" "$root/var/lib/kedge" "$root/usr/share/kedge"
install -D -m 755 "$tree/bin/kedge" "$root/usr/bin/kedge"
# A binary named by KEDGE_BIN may still have debug information. Function names stay, for backtraces.
strip --strip-debug "$root/usr/bin/kedge"
install -m 755 "$tree"/bin/*.sh "$root/usr/lib/kedge/bin/"
# systemd starts and stops the packaged node; the tree's own way to do so needs a tree of its own.
rm "$root/usr/lib/kedge/bin/kafka-server-start.sh" "$root/usr/lib/kedge/bin/kafka-server-stop.sh"
ln -s ../../../bin/kedge "$root/usr/lib/kedge/bin/kedge"
cp -R "$tree/share/." "$root/usr/share/"
gzip -9n "$root"/usr/share/man/man1/*.1
install -D -m 644 -t "$root/usr/lib/systemd/system" "$tree"/systemd/*
sed 's#^log.dirs=.*#log.dirs=/var/lib/kedge#' "$tree/config/server.properties" >"$root/etc/kedge/server.properties"
cp -R "$tree"/{compose,config,kubernetes,monitoring,run} "$root/usr/share/kedge/"
install -D -m 644 "$here/LICENSE" "$root/usr/share/doc/kedge/copyright"
cp -R "$tree/docs" ${KEDGE_EXTRA_DOCS:+"$KEDGE_EXTRA_DOCS/."} "$root/usr/share/doc/kedge/"
install -m 755 "$here"/scripts/dist/debian/{postinst,prerm,postrm} "$root/DEBIAN/"
install -m 644 "$here/scripts/dist/debian/conffiles" "$root/DEBIAN/"
size_kib=$(du -sk --apparent-size "$root" | cut -f 1)
glibc=$(needed_glibc "$root/usr/bin/kedge")
sed "s/@VERSION@/$version/; s/@ARCH@/$arch/; s/@SIZE_KIB@/$size_kib/; s/@GLIBC@/$glibc/" \
    "$here/scripts/dist/debian/control.in" >"$root/DEBIAN/control"

mkdir -p "$out"
package="$out/kedge_${version}_$arch.deb"
# Files belong to root, whoever builds it; a debug binary of a test need not be pressed hard.
dpkg-deb --root-owner-group -Zgzip -z1 --build "$root" "$package" >&2
echo "$package"
