#!/usr/bin/env bash
# Builds the distribution: a directory with the layout of an Apache Kafka installation, in which kedge replaces Java.
#
#   scripts/dist.sh [DIR]     builds it in DIR (default: target/dist/kedge-VERSION)
#
# Set KEDGE_BIN to use an existing binary. Otherwise cargo builds a release with the features in KEDGE_FEATURES.
# With KEDGE_PGO=1, scripts/pgo.sh builds it with profile-guided optimization.
# The debug information of that build goes to target/dist/kedge-VERSION[-FEATURES].debug. A debugger shows
# files and lines when that file is in the same directory as the binary.
# The files in the directory KEDGE_EXTRA_DOCS are added. scripts/release.sh puts the website and the licences there.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
source "$here/scripts/lib/binary.sh"
version=$(workspace_version "$here")
target_dir="${CARGO_TARGET_DIR:-$here/target}"
tree="${1:-$target_dir/dist/kedge-$version}"

if [ -z "${KEDGE_BIN:-}" ]; then
    if [ "${KEDGE_PGO:-}" = 1 ]; then
        built=$("$here/scripts/pgo.sh")
    else
        cargo build --locked --profile release-package --manifest-path "$here/Cargo.toml" --package kedge-server --bin kedge --features "${KEDGE_FEATURES:-}"
        built="$target_dir/release-package/kedge"
    fi
    debug_file="$target_dir/dist/kedge-$version${KEDGE_FEATURES:+-$KEDGE_FEATURES}.debug"
    KEDGE_BIN="$built.stripped"
    mkdir -p "$target_dir/dist"
    split_debug_information "$built" "$debug_file" "$KEDGE_BIN"
fi
mkdir -p "$tree/bin" "$tree/config/kraft" "$tree/logs" "$tree/monitoring" "$tree/run" "$tree/systemd"
# A running kedge keeps its file: the new one takes the name in one step.
install -m 755 "$KEDGE_BIN" "$tree/bin/kedge.new"
mv "$tree/bin/kedge.new" "$tree/bin/kedge"
# Over an Apache Kafka installation, its launcher is kept for its other scripts.
if grep -qs KAFKA_HEAP_OPTS "$tree/bin/kafka-run-class.sh"; then
    mv "$tree/bin/kafka-run-class.sh" "$tree/bin/kafka-run-class.apache.sh"
fi
install -m 755 "$here"/scripts/dist/bin/*.sh "$tree/bin/"
# Scripts that need Apache Kafka. Existing ones are kept.
for name in connect-{distributed,mirror-maker,plugin-path,standalone} trogdor zookeeper-{security-migration,server-start,server-stop,shell} \
    kafka-{client-metrics,groups,jmx,metadata-shell,mirror-maker,replica-verification,streams-application-reset} \
    kafka-verifiable-{consumer,producer}; do
    [ ! -e "$tree/bin/$name.sh" ] || continue
    cat >"$tree/bin/$name.sh" <<SCRIPT
#!/bin/sh
exec "\$(dirname "\$(readlink -f "\$0")")/apache-tool.sh" $name.sh "\$@"
SCRIPT
    chmod 755 "$tree/bin/$name.sh"
done
# Man pages and completions of bash, zsh and fish, laid out as /usr/share.
"$tree/bin/kedge" share-files "$tree/share"
install -m 644 "$here"/scripts/dist/systemd/*.{service,timer} "$tree/systemd/"
install -m 644 "$here"/scripts/dist/monitoring/* "$tree/monitoring/"
install -m 755 "$here"/scripts/dist/run/*.sh "$tree/run/"
install -m 644 "$here"/scripts/dist/run/*.yml "$tree/run/"
# An operator's own edits are kept.
for file in config/server.properties config/kraft/{server,broker,controller}.properties; do
    [ -e "$tree/$file" ] || install -m 644 "$here/scripts/dist/$file" "$tree/$file"
done
install -m 644 "$here/LICENSE" "$tree/"
cp -R "$here"/scripts/dist/{compose,kubernetes} "$tree/"
# Messages cite these pages.
cp -R "$here/docs" "$tree/"
[ -z "${KEDGE_EXTRA_DOCS:-}" ] || cp -R "$KEDGE_EXTRA_DOCS/." "$tree/"
echo "$tree"
