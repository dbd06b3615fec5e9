# Set-up for the tests that run real ZooKeeper, real Apache Kafka and real clients. Source it, then call kedge_setup_tests or
# kedge_setup_demo.
#
# Nothing is written inside the source tree. The cache (KEDGE_CACHE, by default ~/.cache/kedge) holds:
#   m2/            Maven's local repository
#   cp/NAME.txt    the class path of scripts/parts/NAME.xml, full paths into m2/; with it Java starts without Maven.
#                  Those of scripts/parts/long/ are fetched only with KEDGE_LONG=1: no test of CI needs them
#   cp/NAME-HASH.jsa  its class data sharing archive, written by compat-tests/real-parts/examples/class_archives.rs
#   java-17        a link to the JDK on which ZooKeeper and the releases before Apache Kafka 4 run
#   go/            the Go clients of compat-tests/clients/go, built
#   image-packages/  Debian's packages for the container image
#   guest/         Debian's kernel, for the test of the kernel's TLS
#   prometheus/    Debian's Prometheus, for the test of the alert rules. Only with KEDGE_LONG=1
#   last-release/  the last release of Kedge, built from this repository's history. Only for the chaos runs
#   TOOL-VERSION/  the tools of setup_tool
#   zig/           the C compiler and linker of scripts/portable.sh
#   venv/          the Python clients of scripts/parts/requirements.txt
# Every step is skipped when its result is there and its input has not changed, so a warm run takes under a second and
# needs no network.

KEDGE_CACHE="${KEDGE_CACHE:-$HOME/.cache/kedge}"
export KEDGE_CACHE
KEDGE_PARTS_DIR="$(cd "$(dirname "${BASH_SOURCE[0]}")/../parts" && pwd)"
# What the feature `kerberos` is built with.
KEDGE_KERBEROS_BUILD=(libkrb5-dev libclang-dev pkg-config)
KEDGE_LAST_RELEASE=42f17a95
declare -A KEDGE_TOOL_VERSIONS=([actionlint]=1.7.12 [cargo-deny]=0.19.0 [cargo-nextest]=0.9.132 [lychee]=0.23.0 [mdbook]=0.5.2)
KEDGE_NEXTEST_OF_CACHE="$KEDGE_CACHE/cargo-nextest-${KEDGE_TOOL_VERSIONS[cargo-nextest]}/bin/cargo-nextest"
KEDGE_NEXTEST="${KEDGE_NEXTEST:-$KEDGE_NEXTEST_OF_CACHE}"

setup_say() { printf 'set-up: %s\n' "$*"; }
setup_fail() { printf 'set-up failed: %s\n' "$*" >&2; return 1; }

# Runs a command with its output in a log, which the caller names if the command fails.
setup_logged() {
    local log=$1; shift
    # A service that the command starts must not inherit the lock of setup_lock.
    "$@" >"$log" 2>&1 </dev/null 9>&-
}

# Installs Java, Maven, Python and these further Debian packages.
setup_debian_packages() {
    local packages=("$@")
    command -v java >/dev/null || packages+=(default-jre-headless)
    command -v mvn >/dev/null || packages+=(maven)
    command -v python3 >/dev/null || packages+=(python3)
    python3 -c 'import venv, ensurepip' 2>/dev/null || packages+=(python3-venv)
    setup_install "${packages[@]}" && setup_java_17
}

# The releases before Apache Kafka 4 need an older Java than the one in PATH: most of them cannot use SASL on Java 24 or later.
setup_java_17() {
    local link="$KEDGE_CACHE/java-17" home
    if [ -x "$link/bin/javac" ]; then return 0; fi
    home="/usr/lib/jvm/java-17-openjdk-$(dpkg --print-architecture 2>/dev/null)"
    [ -x "$home/bin/javac" ] || setup_install openjdk-17-jdk-headless \
        || { setup_fail "needs a JDK 17: install one, and make $link a link to its directory"; return; }
    ln -sfn "$home" "$link"
}

# Installs those of these Debian packages that are missing.
setup_install() {
    local package packages=() as_root=()
    for package in "$@"; do
        [ "$(dpkg-query --show --showformat '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || packages+=("$package")
    done
    [ ${#packages[@]} -gt 0 ] || return 0

    mkdir -p "$KEDGE_CACHE"
    command -v apt-get >/dev/null || { setup_fail "needs ${packages[*]}, and there is no apt-get here: install them by hand"; return; }
    if [ "$(id -u)" -ne 0 ]; then
        command -v sudo >/dev/null || { setup_fail "needs ${packages[*]}: run it as root, or install sudo"; return; }
        as_root=(sudo)
    fi
    setup_say "installing Debian packages: ${packages[*]}"
    setup_logged "$KEDGE_CACHE/apt-update.log" "${as_root[@]}" apt-get update \
        || { setup_fail "Debian's package lists cannot be fetched (log: $KEDGE_CACHE/apt-update.log)"; return; }
    setup_logged "$KEDGE_CACHE/apt-install.log" "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y --no-install-recommends "${packages[@]}" \
        || { setup_fail "Debian's packages ${packages[*]} cannot be installed (log: $KEDGE_CACHE/apt-install.log)"; return; }
}

# True if the stored class path belongs to this pom and every jar that it names is there.
setup_class_path_is_current() {
    local stored=$1 pom_sum=$2 jar jars
    [ -s "$stored" ] && [ "$(cat "$stored.pom-sha256" 2>/dev/null)" = "$pom_sum" ] || return 1
    IFS=: read -r -a jars <"$stored"
    for jar in "${jars[@]}"; do [ -f "$jar" ] || return 1; done
}

setup_class_path() {
    local pom=$1 name stored pom_sum
    name="$(basename "$pom" .xml)"
    stored="$KEDGE_CACHE/cp/$name.txt"
    pom_sum="$(sha256sum "$pom" | cut -d' ' -f1)"
    if setup_class_path_is_current "$stored" "$pom_sum"; then return 0; fi

    setup_say "fetching the jars of $name with Maven"
    rm -f "$stored.pom-sha256"
    # The optimizing compiler costs more than it gains in so short a run.
    setup_logged "$KEDGE_CACHE/maven-$name.log" env MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" \
        mvn -B -q -f "$pom" -Dmaven.repo.local="$KEDGE_CACHE/m2" \
        org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath -Dmdep.outputFile="$stored" \
        || { setup_fail "the jars of $name cannot be fetched (log: $KEDGE_CACHE/maven-$name.log)"; return; }
    echo "$pom_sum" >"$stored.pom-sha256"
}

# setup_python [PACKAGE]: installs all of requirements.txt, or only this package of it.
setup_python() {
    local wanted="$KEDGE_PARTS_DIR/requirements.txt" venv="$KEDGE_CACHE/venv" sum packages
    local marker="$venv/${1:-requirements}-sha256"
    sum="$({ python3 --version; cat "$wanted"; } | sha256sum | cut -d' ' -f1)"
    if grep -qsx "$sum" "$venv/requirements-sha256" "$marker"; then return 0; fi

    if [ $# -gt 0 ]; then packages=(--constraint "$wanted" "$1"); else packages=(--requirement "$wanted"); fi
    setup_say "installing Python clients: ${1:-$(grep -v '^#' "$wanted" | tr '\n' ' ')}"
    rm -rf "$venv"
    setup_logged "$KEDGE_CACHE/venv.log" python3 -m venv "$venv" || { setup_fail "python3 cannot make a virtual environment (log: $KEDGE_CACHE/venv.log)"; return; }
    setup_logged "$KEDGE_CACHE/pip.log" "$venv/bin/pip" install --disable-pip-version-check "${packages[@]}" \
        || { setup_fail "the Python clients cannot be fetched (log: $KEDGE_CACHE/pip.log)"; return; }
    echo "$sum" >"$marker"
}

setup_go() {
    local source="$KEDGE_PARTS_DIR/../../compat-tests/clients/go" built="$KEDGE_CACHE/go" sum
    sum="$(cat "$source"/*.* "$source"/*/*.go | sha256sum | cut -d' ' -f1)"
    if [ -x "$built/log-in" ] && [ "$(cat "$built/source-sha256" 2>/dev/null)" = "$sum" ]; then return 0; fi

    command -v go >/dev/null || { setup_fail "the Go client needs Go 1.27 or newer in PATH"; return; }
    setup_say "building the Go client"
    setup_logged "$KEDGE_CACHE/go.log" env -C "$source" CGO_ENABLED=0 GOPATH="$built/work" GOMODCACHE="$built/work/modules" \
        GOCACHE="$built/work/cache" go build -mod=readonly -modcacherw -buildvcs=false -o "$built/" ./... \
        || { setup_fail "the Go client cannot be built; it needs Go 1.27 or newer (log: $KEDGE_CACHE/go.log)"; return; }
    rm -rf "$built/work"
    echo "$sum" >"$built/source-sha256"
}

setup_image_packages() {
    local script="$KEDGE_PARTS_DIR/../image.sh" packages="$KEDGE_CACHE/image-packages" sum
    sum="$(sha256sum "$script" | cut -d' ' -f1)"
    if [ "$(cat "$packages/script-sha256" 2>/dev/null)" = "$sum" ]; then return 0; fi

    setup_say "fetching Debian's packages for the container image"
    rm -rf "$packages"
    setup_logged "$KEDGE_CACHE/image-packages.log" "$script" --packages "$packages" \
        || { setup_fail "Debian's packages for the image cannot be fetched (log: $KEDGE_CACHE/image-packages.log)"; return; }
    echo "$sum" >"$packages/script-sha256"
}

# Debian's kernel for scripts/lib/guest.sh, where the machine's own has no TLS.
setup_guest() {
    local guest="$KEDGE_CACHE/guest" package
    if [ -e /proc/net/tls_stat ]; then return 0; fi
    package=$(apt-cache depends linux-image-cloud-amd64 2>/dev/null | awk '/Depends: linux-image/ { print $2 }') || true
    [ -n "$package" ] || return 0
    setup_install qemu-system-x86 || return
    if [ -d "$guest" ]; then return 0; fi

    setup_say "fetching a kernel that has TLS: $package"
    rm -rf "$guest.new" && mkdir "$guest.new" || return
    setup_logged "$KEDGE_CACHE/guest.log" env -C "$guest.new" apt-get download "$package" \
        || { setup_fail "$package cannot be fetched (log: $KEDGE_CACHE/guest.log)"; return; }
    dpkg-deb --extract "$guest.new"/*.deb "$guest.new" && rm "$guest.new"/*.deb && mv "$guest.new" "$guest"
}

# Unpacks the package instead of installing it, which would start a service.
setup_prometheus() {
    local target="$KEDGE_CACHE/prometheus"
    if [ -z "${KEDGE_LONG:-}" ] || [ -d "$target" ]; then return 0; fi

    setup_say "fetching Prometheus"
    rm -rf "$target.new" && mkdir "$target.new" || return
    setup_logged "$KEDGE_CACHE/prometheus.log" env -C "$target.new" apt-get download prometheus \
        || { setup_fail "Prometheus cannot be fetched (log: $KEDGE_CACHE/prometheus.log)"; return; }
    dpkg-deb --extract "$target.new"/*.deb "$target.new" && rm "$target.new"/*.deb && mv "$target.new" "$target"
}

# Locks the cache until the calling subshell ends, so that two runs at once wait for each other.
setup_lock() {
    mkdir -p "$KEDGE_CACHE/cp" || { setup_fail "cannot write to $KEDGE_CACHE"; return; }
    exec 9>"$KEDGE_CACHE/lock"
    flock 9
}

# setup_tool NAME: prints the path of a tool. Installs conda-forge's build of it where micromamba is available, and compiles it otherwise.
setup_tool() (
    local name=$1 version=${KEDGE_TOOL_VERSIONS[$1]}
    local prefix="$KEDGE_CACHE/$name-$version" log="$KEDGE_CACHE/$name.log"
    local compile=(env -u CARGO_TARGET_DIR cargo install --locked --debug --root "$prefix" "$name@$version")
    if [ "$name" = actionlint ]; then compile=(env "GOBIN=$prefix/bin" go install "github.com/rhysd/actionlint/cmd/actionlint@v$version"); fi
    setup_lock || exit

    if [ ! -x "$prefix/bin/$name" ] && command -v micromamba >/dev/null; then
        setup_say "installing $name $version from conda-forge" >&2
        setup_logged "$log" micromamba create --yes --prefix "$prefix" --channel conda-forge "$name=$version" || rm -rf "$prefix"
    fi
    if [ ! -x "$prefix/bin/$name" ]; then
        setup_say "compiling $name $version, which takes a few minutes" >&2
        setup_logged "$log" "${compile[@]}" \
            || { setup_fail "$name cannot be installed (log: $log); install micromamba, or put the program in $prefix/bin"; exit; }
    fi
    echo "$prefix/bin/$name"
)

setup_kerberos_build() (setup_lock && setup_install "${KEDGE_KERBEROS_BUILD[@]}")

# What the fast tests need.
setup_fast_tests() {
    setup_kerberos_build || return
    if [ "$KEDGE_NEXTEST" = "$KEDGE_NEXTEST_OF_CACHE" ]; then setup_tool cargo-nextest >/dev/null || return; fi
    command -v "$KEDGE_NEXTEST" >/dev/null || setup_fail "KEDGE_NEXTEST is $KEDGE_NEXTEST, which is not a program"
}

# What the real-process tests need beyond that. One of them builds the manual.
setup_real_tests() {
    kedge_setup_tests || return
    if [ -z "${KEDGE_SHORT:-}" ]; then setup_tool lychee >/dev/null && setup_tool mdbook >/dev/null; fi
}

# Builds the last release, from which some chaos runs upgrade.
setup_last_release() (
    local target="$KEDGE_CACHE/last-release" log="$KEDGE_CACHE/last-release.log"
    setup_lock || exit
    if grep -qsx "$KEDGE_LAST_RELEASE" "$target/commit"; then exit 0; fi

    setup_say "building Kedge $KEDGE_LAST_RELEASE, which takes a few minutes"
    rm -rf "$target"
    mkdir -p "$target/source"
    git -C "$KEDGE_PARTS_DIR/../.." archive "$KEDGE_LAST_RELEASE" | tar -x -C "$target/source" \
        || { setup_fail "commit $KEDGE_LAST_RELEASE is not in this clone: run git fetch --unshallow"; exit; }
    # Without optimization, which the small load of a chaos run does not need.
    setup_logged "$log" env -u CARGO_TARGET_DIR -C "$target/source" CARGO_PROFILE_RELEASE_OPT_LEVEL=0 CARGO_PROFILE_RELEASE_LTO=off \
        CARGO_PROFILE_RELEASE_DEBUG=false cargo install --locked --path broker/server --root "$target" \
        || { setup_fail "Kedge $KEDGE_LAST_RELEASE cannot be built (log: $log)"; exit; }
    rm -rf "$target/source"
    echo "$KEDGE_LAST_RELEASE" >"$target/commit"
)

# What scripts/demo.sh uses: ZooKeeper, Apache Kafka's Java client and tools, and librdkafka. The arguments name further class paths.
kedge_setup_demo() (
    local name
    setup_lock || exit
    setup_debian_packages || exit
    for name in zookeeper-3.9.5 kafka-3.9.2 "$@"; do
        setup_class_path "$KEDGE_PARTS_DIR/$name.xml" || exit
    done
    setup_python confluent-kafka || exit
    setup_say "ready, cache in $KEDGE_CACHE"
)

# What the tests, the benchmarks and the compatibility matrix use. KEDGE_SHORT=1 leaves out what no test of the short run needs.
kedge_setup_tests() (
    local pom poms=("$KEDGE_PARTS_DIR"/*.xml)
    if [ -n "${KEDGE_LONG:-}" ]; then poms+=("$KEDGE_PARTS_DIR"/long/*.xml); fi
    # A Kerberos realm, and a librdkafka that can authenticate to it.
    local packages=("${KEDGE_KERBEROS_BUILD[@]}" krb5-kdc krb5-admin-server krb5-user kcat libsasl2-modules-gssapi-mit)
    # Hosts of a test are network namespaces; what brokers ask of the kernel is counted.
    command -v ip >/dev/null || packages+=(iproute2)
    command -v strace >/dev/null || packages+=(strace)
    # Disks that lose power, and links that fail.
    [ -x /sbin/mkfs.ext4 ] || packages+=(e2fsprogs)
    command -v nft >/dev/null || packages+=(nftables)
    # Clocks that step.
    packages+=(libfaketime)
    # The dashboard, and the signature of a report.
    command -v chromium >/dev/null || packages+=(chromium fonts-dejavu-core)
    command -v ssh-keygen >/dev/null || packages+=(openssh-client)

    setup_lock || exit
    setup_debian_packages "${packages[@]}" || exit
    for pom in "${poms[@]}"; do
        case "${KEDGE_SHORT:-}:${pom##*/}" in 1:apache-tests-* | 1:applications-*) continue ;; esac
        setup_class_path "$pom" || exit
    done
    setup_python || exit
    setup_go || exit
    if [ -z "${KEDGE_SHORT:-}" ]; then setup_image_packages && setup_guest || exit; fi
    setup_prometheus || exit
    setup_say "ready, cache in $KEDGE_CACHE"
)
