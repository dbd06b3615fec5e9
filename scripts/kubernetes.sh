#!/usr/bin/env bash
# Runs a temporary three-node Kubernetes cluster in Linux namespaces on this machine, with Kedge's image loaded on each node. The cluster
# has no access to the outside network, and it is removed on exit.
#
#   scripts/kubernetes.sh [COMMAND...]   runs COMMAND, or a shell, on the first node with `kubectl` set up, and exits when it does
#   scripts/kubernetes.sh --setup        only downloads the components (230 MB, into KEDGE_CACHE) from conda-forge and Debian
#
# It requires root, micromamba, apt-get and nft. If this machine cannot run the cluster, the script prints the reason and exits with 3.
# Set KEDGE_IMAGE to use an existing image, and KEDGE_KUBERNETES_DIR to keep the logs and volumes in that directory. Each
# directory images/NAME there becomes a further image, NAME:1.
set -euo pipefail
here="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
cache="${KEDGE_CACHE:-$HOME/.cache/kedge}/kubernetes"
conda=(kubernetes-server=1.34.3 kubernetes-client=1.34.3 etcd=3.4.16 coredns=1.8.4 cni-plugins=1.3.0)
debian=(containerd runc busybox-static)
n_machines=3
# Machine N is 10.95.0.N and has the pods 10.97.N.x.
server=10.95.0.1
name_server=10.95.0.254

skip() {
    printf '\nSKIPPED: a real Kubernetes: %s\n' "$*" >&2
    exit 3
}

setup() {
    command -v nft >/dev/null || skip "kube-proxy needs nft, from the package nftables"
    if [ "$(cat "$cache/parts" 2>/dev/null)" = "${conda[*]} ${debian[*]}" ]; then return; fi
    command -v micromamba >/dev/null || skip "its programs come from conda-forge, and there is no micromamba here"
    command -v apt-get >/dev/null || skip "containerd comes from Debian, and there is no apt-get here"
    rm -rf "$cache"
    mkdir -p "$cache/packages"
    micromamba create -y -q -p "$cache/conda" -c conda-forge "${conda[@]}" >&2
    (cd "$cache/packages" && apt-get -qq download "${debian[@]}" && for package in *.deb; do dpkg-deb -x "$package" ../debian; done)
    rm -r "$cache/packages"
    echo "${conda[*]} ${debian[*]}" >"$cache/parts"
}

# in_background NAME COMMAND...
in_background() {
    local log="$dir/$1.log"
    shift
    "$@" >"$log" 2>&1 </dev/null &
}

wait_for() {
    local deadline=$((SECONDS + 120))
    until "$@" >/dev/null 2>&1; do
        if [ "$SECONDS" -ge "$deadline" ]; then
            tail -n 20 "$dir"/*.log >&2
            echo "timed out after 120 s: $*" >&2
            exit 1
        fi
        sleep 0.2
    done
}

control_plane() {
    local token
    token=$(head -c 16 /dev/urandom | od -An -tx1 | tr -d ' \n')
    echo "$token,admin,admin,system:masters" >"$dir/tokens"
    cat >"$KUBECONFIG" <<YAML
apiVersion: v1
kind: Config
clusters: [{name: here, cluster: {server: "https://$server:6443", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: $token}}]
contexts: [{name: here, context: {cluster: here, user: admin}}]
current-context: here
YAML
    openssl genrsa -out "$dir/accounts.key" 2048 2>/dev/null
    in_background etcd etcd --data-dir "$dir/etcd"
    # The gate is open by default from 1.35 on: pods know their machine's zone.
    in_background apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir "$dir/certificates" \
        --kubelet-preferred-address-types InternalIP --bind-address "$server" --advertise-address "$server" --service-cluster-ip-range 10.96.0.0/16 \
        --token-auth-file "$dir/tokens" --authorization-mode RBAC --service-account-issuer https://kubernetes.default.svc \
        --service-account-key-file "$dir/accounts.key" --service-account-signing-key-file "$dir/accounts.key" \
        --feature-gates PodTopologyLabelsAdmission=true
    wait_for kubectl get --raw /readyz
    in_background controller-manager kube-controller-manager --kubeconfig "$KUBECONFIG" --leader-elect=false \
        --use-service-account-credentials --service-account-private-key-file "$dir/accounts.key" \
        --root-ca-file "$dir/certificates/apiserver.crt"
    in_background scheduler kube-scheduler --kubeconfig "$KUBECONFIG" --leader-elect=false
    cat >"$dir/Corefile" <<TEXT
cluster.local {
    bind $name_server
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG here
    }
}
TEXT
    in_background names coredns -conf "$dir/Corefile"
}

# Disks of every machine, as the default storage class.
storage() {
    local number disk size path
    echo 'apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer'
    for number in $(seq "$n_machines"); do
        for disk in 1 2 3 4 5; do
            size=$((disk == 1 ? 10 : 1000)) path="$dir/disks/$number-$disk"
            mkdir -p "$path/lost+found"
            echo "---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk-$number-$disk}
spec:
  capacity: {storage: ${size}Gi}
  accessModes: [ReadWriteOnce]
  storageClassName: disks
  persistentVolumeReclaimPolicy: Retain
  local: {path: $path}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [machine-$number]}]}]}}"
        done
    done
}

# What the kubelet would change for the whole of this machine: it finds its own values there.
pretend_tunables() {
    local tunable value
    while read -r tunable value; do
        mkdir -p "$own/tunables/${tunable%/*}"
        echo "$value" >"$own/tunables/$tunable"
        mount --bind "$own/tunables/$tunable" "/proc/sys/$tunable"
    done <<'TUNABLES'
vm/overcommit_memory 1
vm/panic_on_oom 0
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
TUNABLES
}

# Builds the image NAME:1 from each directory in $dir/images. It gets BusyBox, and starts the file /entrypoint.
build_images() {
    local root name work applet
    # The only process of this one holds the addresses of a pod.
    mkdir -p "$dir/images/pause"
    printf '#!/bin/sh\nexec tail -f /dev/null\n' | install /dev/stdin "$dir/images/pause/entrypoint"
    for root in "$dir"/images/*/; do
        name=$(basename "$root")
        work="$dir/layers/$name"
        mkdir -p "$work" "$root/bin"
        for applet in $("$cache/debian/bin/busybox" --list); do ln -sfn /busybox "$root/bin/$applet"; done
        tar -cf "$work/layer.tar" -C "$root" . -C "$cache/debian/bin" busybox
        cat >"$work/config.json" <<JSON
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Cmd": ["/entrypoint"]},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum "$work/layer.tar" | cut -d ' ' -f 1)"]}}
JSON
        printf '[{"Config": "config.json", "RepoTags": ["docker.io/library/%s:1"], "Layers": ["layer.tar"]}]' "$name" >"$work/manifest.json"
        tar -C "$work" -cf "$dir/images/$name.tar" manifest.json config.json layer.tar
    done
}

# A machine's own part, in its namespaces.
machine() {
    local number=$1 own="$dir/machine-$1" other folder
    mkdir -p "$own/cni"
    mount --make-rshared /
    for folder in /run /var/lib/kubelet /var/log; do
        mkdir -p "$folder"
        mount -t tmpfs tmpfs "$folder"
    done
    pretend_tunables
    printf 'nameserver %s\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n' "$name_server" >"$own/resolv.conf"
    mount --bind "$own/resolv.conf" /etc/resolv.conf
    ip link set lo up
    sysctl -qw net.ipv4.ip_forward=1
    for other in $(seq "$n_machines"); do
        [ "$other" = "$number" ] || ip route add "10.97.$other.0/24" via "10.95.0.$other"
    done
    cat >"$own/cni/pods.conflist" <<JSON
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
    "ipam": {"type": "host-local", "ranges": [[{"subnet": "10.97.$number.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}], "dataDir": "$own/addresses"}}]}
JSON
    cat >"$own/containerd.toml" <<TOML
version = 2
root = "$own/containerd"
state = "/run/containerd/state"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:1"
# Where root may not protect a process from the kernel's need of memory, containers start all the same.
restrict_oom_score_adj = true
cni = {bin_dir = "$cache/conda/lib/cni", conf_dir = "$own/cni"}
TOML
    in_background "machine-$number/containerd" containerd --config "$own/containerd.toml"
    wait_for ctr version
    for archive in "$image" "$dir"/images/*.tar; do ctr --namespace k8s.io images import "$archive" >/dev/null; done
    # The same once more, to upgrade to.
    ctr --namespace k8s.io images tag "$(ctr --namespace k8s.io images list --quiet | grep /kedge:)" docker.io/library/kedge:next >/dev/null

    cat >"$own/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: 10.95.0.$number
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
cgroupRoot: $cgroup/$number
clusterDNS: [$name_server]
clusterDomain: cluster.local
resolvConf: ""
podLogsDir: $own/pods
# A full disk here is not this cluster's affair.
evictionHard: {memory.available: 0%, nodefs.available: 0%, imagefs.available: 0%, nodefs.inodesFree: 0%}
imageGCHighThresholdPercent: 100
YAML
    in_background "machine-$number/kubelet" kubelet --config "$own/kubelet.yaml" --kubeconfig "$KUBECONFIG" \
        --hostname-override "machine-$number" --node-ip "10.95.0.$number" --node-labels "topology.kubernetes.io/zone=zone-$number"
    cat >"$own/proxy.yaml" <<YAML
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
clientConnection: {kubeconfig: $KUBECONFIG}
hostnameOverride: machine-$number
mode: nftables
clusterCIDR: 10.97.0.0/16
conntrack: {maxPerCore: 0}
YAML
    in_background "machine-$number/proxy" kube-proxy --config "$own/proxy.yaml"
}

# The namespaces of a machine: what it starts ends with it.
enter() { nsenter --net="/run/netns/machine-$1" unshare --mount --pid --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" --machine "$@"; }

case "${1:-}" in
    --setup) setup ;;
    --inside)
        # One network that all are plugged into, and a namespace for each.
        shift
        mount -t tmpfs tmpfs /run
        ip link add switch type bridge
        ip link set switch up
        for number in $(seq "$n_machines"); do
            ip netns add "machine-$number"
            ip link add "port-$number" type veth peer name eth0 netns "machine-$number"
            ip link set "port-$number" master switch up
            ip -n "machine-$number" address add "10.95.0.$number/24" dev eth0
            ip -n "machine-$number" link set eth0 up
            ip -n "machine-$number" route add default via "$server"
        done
        ip -n machine-1 address add "$name_server/24" dev eth0
        build_images
        for number in $(seq 2 "$n_machines"); do in_background "machine-$number" enter "$number"; done
        enter 1 "$@"
        ;;
    --machine)
        number=$2
        shift 2
        if [ "$number" != 1 ]; then
            wait_for kubectl get --raw /readyz
            machine "$number"
            wait
            exit
        fi
        ip link set lo up
        control_plane
        storage | kubectl apply -f - >/dev/null
        machine 1
        wait_for sh -c "[ \$(kubectl get nodes | grep -cw Ready) = $n_machines ]"
        "${@:-bash}"
        ;;
    *)
        [ "$(id -u)" = 0 ] || skip "creating its nodes requires root"
        unshare --net --mount --pid --fork true 2>/dev/null || skip "namespaces are not permitted here"
        setup
        dir=${KEDGE_KUBERNETES_DIR:-$(mktemp -d)}
        mkdir -p "$dir"
        image=${KEDGE_IMAGE:-$("$here/scripts/image.sh" "$dir")}
        cgroup=/kedge-kubernetes-$$
        export image dir cgroup KUBECONFIG="$dir/kubeconfig" PATH="$cache/conda/bin:$cache/debian/usr/bin:$cache/debian/usr/sbin:$PATH"
        # One tree of them, or one for each controller.
        hierarchies=(/sys/fs/cgroup/*/)
        if [ -f /sys/fs/cgroup/cgroup.controllers ]; then hierarchies=(/sys/fs/cgroup/); fi
        for number in $(seq "$n_machines"); do
            mkdir -p "$dir/machine-$number"
            for hierarchy in "${hierarchies[@]}"; do mkdir -p "$hierarchy$cgroup/$number"; done
        done
        if [ ${#hierarchies[@]} = 1 ]; then
            sed 's/[^ ]\+/+&/g' "/sys/fs/cgroup$cgroup/cgroup.controllers" >"/sys/fs/cgroup$cgroup/cgroup.subtree_control"
        fi
        clean() {
            local hierarchy
            for hierarchy in "${hierarchies[@]}"; do
                # What was killed needs a moment to be gone.
                for _ in {1..100}; do
                    if find "$hierarchy$cgroup" -depth -type d -exec rmdir {} + 2>/dev/null; then break; fi
                    sleep 0.1
                done
            done
            [ -n "${KEDGE_KUBERNETES_DIR:-}" ] || rm -rf "$dir"
        }
        trap clean EXIT
        trap 'exit 143' TERM
        unshare --net --mount --pid --fork --kill-child --mount-proc "${BASH_SOURCE[0]}" --inside "$@"
        ;;
esac
