#!/usr/bin/env bash
# Builds an OCI image from the Debian package and its dependencies. It needs neither a container daemon nor root.
#
#   scripts/image.sh [DIR]             writes DIR/kedge_VERSION_ARCH.image.tar (default DIR: target/dist)
#   scripts/image.sh --packages DIR    only downloads the Debian packages into DIR; set KEDGE_IMAGE_PACKAGES=DIR to build with them
#
# The archive is an OCI layout. Load it with `docker load`, `podman load` or `ctr images import`, or push it to a registry with
# `skopeo copy oci-archive:FILE …`. Set KEDGE_BIN to use an existing binary, or KEDGE_DEB to use an existing package.
# The same packages and binary produce the same digests.
set -euo pipefail
umask 022
export LC_ALL=C
here="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
# Busybox has the shell of Kafka's scripts, and what one looks around with.
packages=(base-files libc6 libgcc-s1 busybox libgssapi-krb5-2 libkrb5-3 libk5crypto3 libkrb5support0 libcom-err2 libkeyutils1)

# Debian's packages of this machine's release, into $1. Its lists of packages may be missing, and only root may fetch them into their place.
fetch_packages() (
    mkdir -p "$1" && cd "$1"
    if ! apt-get -qq download "${packages[@]}" 2>/dev/null; then
        local own_lists=(-o "Dir::State::lists=$PWD/lists" -o "Dir::Cache=$PWD/cache")
        mkdir -p lists/partial cache
        apt-get -qq "${own_lists[@]}" update
        apt-get -qq "${own_lists[@]}" download "${packages[@]}"
        rm -r lists cache
    fi
)

if [ "${1:-}" = --packages ]; then
    fetch_packages "$2"
    exit
fi
out="${1:-${CARGO_TARGET_DIR:-$here/target}/dist}"
mkdir -p "$out"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [ -z "${KEDGE_IMAGE_PACKAGES:-}" ]; then
    KEDGE_IMAGE_PACKAGES="$work/packages"
    fetch_packages "$KEDGE_IMAGE_PACKAGES"
fi
deb=${KEDGE_DEB:-$("$here/scripts/deb.sh" "$work")}
version=$(dpkg-deb --field "$deb" Version)
debian_arch=$(dpkg-deb --field "$deb" Architecture)
case "$debian_arch" in
    armhf) architecture='"arm", "variant": "v7"' ;;
    i386) architecture='"386"' ;;
    ppc64el) architecture='"ppc64le"' ;;
    *) architecture="\"$debian_arch\"" ;;
esac

# unpack ROOT DEB...: their files alone, and what scanners look packages up in. No script of a package runs.
unpack() {
    local root=$1 package
    shift
    mkdir -p "$root/var/lib/dpkg/status.d"
    for package in "$@"; do
        dpkg-deb --extract "$package" "$root"
        dpkg-deb --field "$package" >"$root/var/lib/dpkg/status.d/$(dpkg-deb --field "$package" Package)"
    done
    find "$root/usr/share/doc" -type f ! -name copyright ! -path "$root/usr/share/doc/kedge/*" -delete
    rm -rf "$root"/usr/share/{man,bash-completion,zsh,fish,info,lintian}
}

base="$work/base"
unpack "$base" "$KEDGE_IMAGE_PACKAGES"/*.deb
# Tables for character sets that nothing here converts.
rm -rf "$base"/usr/lib/*/gconv
"$base/bin/busybox" --list | while read -r applet; do [ -e "$base/bin/$applet" ] || ln -s busybox "$base/bin/$applet"; done
install -d -m 1777 "$base/tmp"
printf 'root:x:0:0:root:/:/bin/sh\nkafka:x:1001:0:kafka:/var/lib/kafka:/bin/sh\n' >"$base/etc/passwd"
printf 'root:x:0:\nkafka:x:1001:\n' >"$base/etc/group"
# Without it the hosts file may lose to DNS.
printf 'hosts: files dns\n' >"$base/etc/nsswitch.conf"

kedge="$work/kedge"
unpack "$kedge" "$deb"
rm -rf "$kedge/usr/lib/systemd" "$kedge/var/lib/kedge"
# Whatever user the container has, it is of group 0.
install -d -m 775 "$kedge/var/lib/kafka" "$kedge/var/lib/kafka/data"
install -d -m 755 "$kedge/opt/kafka" "$kedge/etc/kafka/secrets" "$kedge/mnt/shared/config"
ln -s ../../usr/lib/kedge/bin "$kedge/opt/kafka/bin"

layout="$work/layout"
mkdir -p "$layout/blobs/sha256"
pack() { tar --create --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --format=gnu "$@"; }
digest() { sha256sum "$1" | cut -d ' ' -f 1; }
# descriptor TYPE FILE: the file becomes a blob, and this the JSON that names it.
descriptor() {
    local digest
    digest=$(digest "$2")
    printf '{"mediaType": "application/vnd.oci.image.%s", "digest": "sha256:%s", "size": %d' "$1" "$digest" "$(stat -c %s "$2")"
    mv "$2" "$layout/blobs/sha256/$digest"
}
layers=() diff_ids=()
for layer in base kedge; do
    pack --file "$work/layer.tar" --directory "$work/$layer" .
    diff_ids+=("\"sha256:$(digest "$work/layer.tar")\"")
    gzip --no-name "$work/layer.tar"
    layers+=("$(descriptor layer.v1.tar+gzip "$work/layer.tar.gz")}")
done
joined() { local IFS=,; echo "$*"; }

# Kerberos writes down the tickets that it has seen: /dev/shm takes that where the root file system is read-only.
cat >"$work/config" <<JSON
{
  "created": "1970-01-01T00:00:00Z",
  "os": "linux",
  "architecture": $architecture,
  "config": {
    "User": "1001:0",
    "ExposedPorts": {"9092/tcp": {}},
    "Env": ["PATH=/usr/local/bin:/usr/bin:/bin:/opt/kafka/bin", "KRB5RCACHEDIR=/dev/shm"],
    "Entrypoint": ["/usr/bin/kedge", "server", "--from-environment"],
    "WorkingDir": "/var/lib/kafka",
    "StopSignal": "SIGTERM",
    "Labels": {"org.opencontainers.image.title": "Kedge", "org.opencontainers.image.version": "$version"}
  },
  "rootfs": {"type": "layers", "diff_ids": [$(joined "${diff_ids[@]}")]},
  "history": [{"created_by": "Debian: ${packages[*]}"}, {"created_by": "kedge $version"}]
}
JSON
config=$(descriptor config.v1+json "$work/config")}
cat >"$work/manifest" <<JSON
{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json", "config": $config, "layers": [$(joined "${layers[@]}")]}
JSON
manifest=$(descriptor manifest.v1+json "$work/manifest")
platform="\"platform\": {\"os\": \"linux\", \"architecture\": $architecture}"
names="\"annotations\": {\"org.opencontainers.image.ref.name\": \"$version\", \"io.containerd.image.name\": \"docker.io/library/kedge:$version\"}"
printf '{"schemaVersion": 2, "manifests": [%s, %s, %s}]}\n' "$manifest" "$platform" "$names" >"$layout/index.json"
printf '{"imageLayoutVersion": "1.0.0"}\n' >"$layout/oci-layout"
# What `docker load` before version 25 reads in the place of the index.
blob() { sed 's/.*sha256:\([0-9a-f]*\).*/"blobs\/sha256\/\1"/' <<<"$1"; }
printf '[{"Config": %s, "RepoTags": ["kedge:%s"], "Layers": [%s, %s]}]\n' \
    "$(blob "$config")" "$version" "$(blob "${layers[0]}")" "$(blob "${layers[1]}")" >"$layout/manifest.json"
image="$out/kedge_${version}_$debian_arch.image.tar"
pack --file "$image" --directory "$layout" blobs index.json manifest.json oci-layout
echo "$image"
