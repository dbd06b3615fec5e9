#!/usr/bin/env bash
# Builds the driver for one client of the compatibility matrix (compat-tests/clients/matrix), in the cache of scripts/lib/setup.sh.
#
#   scripts/clients.sh LIBRARY-VERSION     prints the driver's path, or prints the missing prerequisite and exits with 3
set -euo pipefail
root="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
source "$root/scripts/lib/setup.sh"
sources="$root/compat-tests/clients/matrix"
name=${1:?the name of a client}
library=${name%-*} version=${name##*-}
built="$KEDGE_CACHE/clients/$name"

lacks() { echo "this machine lacks $*" >&3; exit 3; }
needs() { for program in "$@"; do command -v "$program" >/dev/null || lacks "$program"; done; }
runs() { { echo '#!/usr/bin/env bash'; printf '%q ' exec "$@"; echo '"$@"'; } >run; chmod +x run; }

class_path() {
    local pom
    pom=$(find "$KEDGE_PARTS_DIR" -name "kafka-$1.xml")
    mkdir -p "$KEDGE_CACHE/cp"
    (flock 9 && setup_class_path "$pom") 9>"$KEDGE_CACHE/lock" >&2
    cat "$KEDGE_CACHE/cp/kafka-$1.txt"
}

build_java() {
    needs mvn
    # Old clients need an old Java, and the driver has to load beside them.
    setup_java_17
    PATH="$KEDGE_CACHE/java-17/bin:$PATH"
    local newest own consumer=Member
    newest=$(class_path 3.9.2) own=$(class_path "$version")
    javac -J-XX:TieredStopAtLevel=1 -proc:none -cp "$newest" -d . "$sources"/java/{Driver,Member,Calls}.java
    if [[ $version = 0.8.* ]]; then
        consumer=SimpleReader
        javac -proc:none -cp ".:$own" -d . "$sources/java/$consumer.java"
    fi
    runs "$KEDGE_CACHE/java-17/bin/java" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx256m -Dconsumer=$consumer \
        "-Dlog4j.configuration=file:$root/compat-tests/real-parts/log4j/tool.properties" -cp "$built:$own" Driver
}

# The newest of these versions of Python that is in PATH, or that pyenv has.
python_of() {
    local wanted found
    for wanted in "$@"; do
        for found in "python$wanted" "${PYENV_ROOT:-$HOME/.pyenv}"/versions/"$wanted".*/bin/python3; do
            if "$found" -c 'import venv' 2>/dev/null; then echo "$found"; return; fi
        done
    done
    lacks "Python $1"
}

build_python() {
    local python="$KEDGE_CACHE/venv/bin/python3" codecs=()
    if ! grep -qx "$library==$version" "$KEDGE_PARTS_DIR/requirements.txt" || [ ! -f "$KEDGE_CACHE/venv/requirements-sha256" ]; then
        # Old releases have wheels for, or run on, the Python of their time only.
        case "$name" in
            confluent-kafka-0.*) python=$(python_of 3.7) ;;
            confluent-kafka-1.*) python=$(python_of 3.10 3.9 3.8) ;;
            kafka-python-[12].*) python=$(python_of 3.11 3.10 3.9) ;;
            *) python=$(python_of 3) ;;
        esac
        [ "$library" = confluent-kafka ] \
            || mapfile -t codecs < <(grep -E '^(cramjam|crc32c|lz4|python-snappy|zstandard)==' "$KEDGE_PARTS_DIR/requirements.txt")
        "$python" -m venv venv
        venv/bin/pip install --disable-pip-version-check "$library==$version" "${codecs[@]}"
        python="$built/venv/bin/python3"
    fi
    runs "$python" -B "$sources/python/with_${library//-/_}.py"
}

build_kcat() {
    needs kcat python3 setpriv
    [[ $(kcat -V) = *"Version $version "* ]] || lacks "kcat $version (a different version is installed)"
    runs python3 -B "$sources/python/with_kcat.py"
}

# build_go MODULE
build_go() {
    needs go
    export CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS=-modcacherw GOMODCACHE="$KEDGE_CACHE/clients/go-modules"
    cp "$sources/go/orders.go" "$sources/go/$library.go" .
    [ ! -f "$sources/go/${name%.*}.go" ] || cp "$sources/go/${name%.*}.go" .
    sed -i "s|github.com/IBM/sarama|$1|" ./*.go
    go mod init driver
    go get "$1@v$version" 2>get.log || { cat get.log; if grep -q 'requires go >=' get.log; then lacks "a Go as new as $library asks for"; fi; exit 1; }
    go build -mod=mod -buildvcs=false -o run .
}

build_kafkajs() {
    needs node npm
    npm install --prefix . --ignore-scripts --no-audit --no-fund "kafkajs@$version" kafkajs-snappy@1.1.0
    runs env "NODE_PATH=$built/node_modules" KAFKAJS_NO_PARTITIONER_WARNING=1 node "$sources/kafkajs.js"
}

build_rdkafka() {
    needs cargo make c++
    printf '#include <%s>\n' zlib.h curl/curl.h | c++ -E - >/dev/null || lacks "the headers of zlib and curl"
    cargo init --name run --edition 2024 --vcs none
    cp "$sources/rdkafka.rs" src/main.rs
    cargo add "rdkafka@=$version" --no-default-features --features libz,zstd,naive-runtime
    cargo add futures-executor@0.3
    cargo build --target-dir target
    mv target/debug/run run && rm -rf target
}

case "$library" in
    java) build=(build_java) inputs=("$sources"/java/*) ;;
    confluent-kafka | kafka-python | aiokafka) build=(build_python) inputs=() ;;
    kcat) build=(build_kcat) inputs=() ;;
    franz-go) build=(build_go github.com/twmb/franz-go) inputs=("$sources"/go/{orders,franz-go}.go) ;;
    kafka-go) build=(build_go github.com/segmentio/kafka-go) inputs=("$sources"/go/{orders,kafka-go*}.go) ;;
    sarama)
        # It changed its owner with 1.40.
        if [[ $version = 1.[123]?.* ]]; then owner=Shopify; else owner=IBM; fi
        build=(build_go "github.com/$owner/sarama") inputs=("$sources"/go/{orders,sarama}.go) ;;
    kafkajs) build=(build_kafkajs) inputs=() ;;
    rdkafka) build=(build_rdkafka) inputs=("$sources/rdkafka.rs") ;;
    *) echo "no driver for $library" >&2; exit 2 ;;
esac
sum=$({ echo "$root"; declare -f "${build[0]}"; cat /dev/null "${inputs[@]}"; } | sha256sum)
mkdir -p "$KEDGE_CACHE/clients"
exec 3>&1 8>"$built.lock"
flock 8
if [ "$(cat "$built/sum" 2>/dev/null)" != "$sum" ]; then
    rm -rf "$built"
    mkdir "$built"
    cd "$built"
    "${build[@]}" >&2
    echo "$sum" >sum
fi
echo "$built/run"
