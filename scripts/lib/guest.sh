#!/usr/bin/env bash
# guest.sh DIR PORT PROGRAM ARG...: runs a program on Debian's kernel, in an emulated machine that has a copy of DIR. PORT, or several with
# commas, lead from 127.0.0.1 to the same ones there; nothing leads out. Needs what scripts/test.sh --setup fetches.
set -euo pipefail
cache="${KEDGE_CACHE:-$HOME/.cache/kedge}" dir=$1 ports=$2 program=$3
shift 3
root="$dir/guest-root"
mkdir -p "$root"/{proc,dev,modules} "$root$dir"
for package in "$cache"/image-packages/*.deb; do dpkg-deb --extract "$package" "$root"; done
tar --create --directory "$dir" --exclude "./guest*" --exclude "*guest.log" . | tar --extract --directory "$root$dir"
strip -o "$root/program" "$program"
# Each behind those that it needs.
modules=(virtio_ring virtio virtio_pci_legacy_dev virtio_pci_modern_dev virtio_pci failover net_failover virtio_net gf128mul ghash-generic ctr gcm tls)
for module in "${modules[@]}"; do find "$cache/guest" -name "$module.ko*" -exec cp {} "$root/modules/$module" \;; done
cat >"$root/init" <<INIT
#!/bin/busybox sh
busybox mount -t proc proc /proc
busybox mount -t devtmpfs dev /dev
for module in ${modules[*]}; do [ ! -e /modules/\$module ] || busybox insmod /modules/\$module; done
busybox ifconfig lo 127.0.0.1
busybox ifconfig eth0 10.0.2.15
/program ${*@Q}
INIT
chmod +x "$root/init"
(cd "$root" && find . | bin/busybox cpio -o -H newc) >"$root.cpio"
network=user,model=virtio-net-pci,restrict=on
for port in ${ports//,/ }; do network+=",hostfwd=tcp:127.0.0.1:$port-:$port"; done
exec qemu-system-x86_64 -accel tcg -m 1024 -nodefaults -display none -serial stdio -no-reboot -nic "$network" \
    -kernel "$cache"/guest/boot/vmlinuz-* -initrd "$root.cpio" -append 'console=ttyS0 quiet panic=-1'
