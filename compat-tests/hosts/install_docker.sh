#!/usr/bin/env bash
# install_docker.sh: downloads Debian's Docker engine and conda-forge's Compose into KEDGE_CACHE, and builds Kedge's image.
# It needs the outside network, so run.sh calls it before it enters its namespaces.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
cache="${KEDGE_CACHE:?}/docker"
debian=(docker.io containerd runc busybox-static)
compose=docker-compose=2.40.1

if [ "$(cat "$cache/parts" 2>/dev/null)" != "${debian[*]} $compose" ]; then
    rm -rf "$cache"
    mkdir -p "$cache/packages"
    micromamba create -y -q -p "$cache/conda" -c conda-forge "$compose" >&2
    (cd "$cache/packages" && apt-get -qq download "${debian[@]}" && for package in *.deb; do dpkg-deb -x "$package" ../debian; done)
    rm -r "$cache/packages"
    echo "${debian[*]} $compose" >"$cache/parts"
fi
ln -sf "${KEDGE_IMAGE:-$("$here/../../scripts/image.sh" "${KEDGE_HOSTS_DIR:?}")}" "$KEDGE_HOSTS_DIR/kedge.tar"
