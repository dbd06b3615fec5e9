#!/usr/bin/env bash
# Runs a scenario of `kedge migrate run` or `kedge rolling` on three temporary hosts with real systemd, sshd and sudo. The hosts are Linux namespaces
# without access to the outside network, and they are removed on exit.
#
#   compat-tests/hosts/run.sh SCENARIO [STEP...]   runs a scenario, or some of its steps: secured, plain, adopted, kinds, containers, rolling, upgrade or plugins
#   compat-tests/hosts/run.sh -- COMMAND...        runs COMMAND on the hosts' network; from a shell, `python plain.py STEP` runs one step
#
# It requires root, Debian with systemd installed, and `KEDGE_LONG=1 scripts/test.sh --setup`. It downloads sshd, sudo, Ansible and
# supervisord into KEDGE_CACHE. If this machine cannot run the hosts, the script prints the reason and exits with 3.
# KEDGE_BIN names the binary. Set KEDGE_HOSTS_DIR to keep the hosts' disks and logs in that directory.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
export KEDGE_CACHE="${KEDGE_CACHE:-$HOME/.cache/kedge}"
cache="$KEDGE_CACHE/hosts"
debian=(openssh-server openssh-sftp-server libwrap0 sudo)
python_packages=(ansible-core==2.19.15 supervisor==4.3.0)

skip() {
    printf '\nSKIPPED: hosts with real systemd: %s\n' "$*" >&2
    exit 3
}

check_machine() {
    local program
    [ "$(id -u)" = 0 ] || skip "creating them requires root"
    unshare --net --mount --pid --cgroup --fork true 2>/dev/null || skip "namespaces are not permitted here"
    grep -qw overlay /proc/filesystems || skip "the kernel has no overlay file system"
    findmnt -t cgroup2 >/dev/null || skip "no cgroup2 file system is mounted"
    for program in /usr/lib/systemd/systemd /usr/bin/{java,python3,ssh,pgrep} apt-get ip openssl; do
        command -v "$program" >/dev/null || skip "there is no $program here"
    done
}

download() {
    if [ "$(cat "$cache/parts" 2>/dev/null)" = "${debian[*]} ${python_packages[*]}" ]; then return; fi
    rm -rf "$cache"
    mkdir -p "$cache/packages"
    (cd "$cache/packages" && apt-get -qq download "${debian[@]}" && for package in *.deb; do dpkg-deb -x "$package" ../debian; done)
    rm -r "$cache/packages"
    # The hosts see only the Python in /usr.
    /usr/bin/python3 -m venv "$cache/ansible"
    "$cache/ansible/bin/pip" install --quiet --disable-pip-version-check "${python_packages[@]}"
    echo "${debian[*]} ${python_packages[*]}" >"$cache/parts"
}

# The host kafkaN is 10.94.0.N.
create_network() {
    local number
    mount -t tmpfs tmpfs /run
    ip link set lo up
    ip link add switch address 02:00:00:00:00:01 type bridge
    ip address add 10.94.0.254/24 dev switch
    ip link set switch up
    echo "127.0.0.1 localhost" >/run/hosts
    for number in 1 2 3; do
        ip netns add "kafka$number"
        ip link add "port-$number" type veth peer name eth0 netns "kafka$number"
        ip link set "port-$number" master switch up
        ip -n "kafka$number" address add "10.94.0.$number/24" dev eth0
        ip -n "kafka$number" link set eth0 up
        ip -n "kafka$number" link set lo up
        echo "10.94.0.$number kafka$number" >>/run/hosts
    done
    mount --bind /run/hosts /etc/hosts
}

clean() {
    # Killed processes need a moment to leave their cgroups.
    for _ in {1..100}; do
        # Docker has a group of that name in each hierarchy.
        find /sys/fs/cgroup -depth -type d -path "*/${KEDGE_HOSTS_CGROUP##*/}*" -exec rmdir {} + 2>/dev/null && break
        sleep 0.1
    done
    [ -z "$temporary" ] || rm -rf "$temporary"
}

case "$$:${1:-}" in
    1:--inside)
        create_network
        "${@:2}"
        exit
        ;;
    *:secured | *:plain | *:adopted | *:kinds | *:containers | *:rolling | *:upgrade | *:plugins) command=(python "$here/$1.py" "${@:2}") ;;
    *:--) command=("${@:2}") ;;
    *) sed -n '2,/^set /s/^# \?//p' "${BASH_SOURCE[0]}" >&2; exit 2 ;;
esac
umask 022
check_machine
KEDGE_BIN=$(realpath "${KEDGE_BIN:?it must name the kedge binary}")
(flock 9; download) 9>"$cache.lock"
KEDGE_HOSTS_CGROUP="$(findmnt -fn -t cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)/kedge-hosts-$$"
mkdir "$KEDGE_HOSTS_CGROUP" || skip "creating a cgroup is not permitted here"
temporary=
[ -n "${KEDGE_HOSTS_DIR:-}" ] || temporary=$(mktemp -d)
trap clean EXIT
trap 'exit 143' TERM
KEDGE_HOSTS_DIR=$(realpath -m "${KEDGE_HOSTS_DIR:-$temporary}")
mkdir -p "$KEDGE_HOSTS_DIR"
export KEDGE_HOSTS_DIR KEDGE_HOSTS_CGROUP PATH="$KEDGE_CACHE/venv/bin:$PATH" PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1
if [ "$1" = containers ]; then
    command -v micromamba >/dev/null || skip "Compose comes from conda-forge, and there is no micromamba here"
    "$here/install_docker.sh"
fi
unshare --net --mount --pid --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" --inside "${command[@]}"
