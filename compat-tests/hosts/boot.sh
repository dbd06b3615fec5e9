#!/usr/bin/env bash
# boot.sh HOST: runs systemd on the disk that install_system.sh has written. Killing this process powers the host off.
set -euo pipefail
host=$1
if [ $$ != 1 ]; then
    mkdir "${KEDGE_HOSTS_CGROUP:?}/$host-$$"
    echo $$ >"$KEDGE_HOSTS_CGROUP/$host-$$/cgroup.procs"
    exec nsenter --net="/run/netns/$host" unshare --mount --pid --uts --ipc --cgroup --fork --kill-child "${BASH_SOURCE[0]}" "$host"
fi

root="${KEDGE_HOSTS_DIR:?}/$host"
hostname "$host"
mount --bind "$root" "$root"
mount -o remount,bind,suid,exec "$root"
cd "$root"
mount -t overlay overlay -o "ro,lowerdir=$KEDGE_CACHE/hosts/debian/usr:/usr" usr
# The units and generators of this machine would act on its hardware.
mount -t tmpfs tmpfs usr/lib/systemd/system
mount -t tmpfs tmpfs usr/lib/systemd/system-generators
# A newer Java there would take the place of Debian's, which the old brokers need.
mount -t tmpfs tmpfs usr/local
mount --bind -o ro "$KEDGE_CACHE/m2" opt/maven
mount --bind -o ro "$KEDGE_CACHE/hosts/ansible" opt/ansible
mount -t tmpfs -o mode=755 tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
for device in null zero full random urandom tty; do cp -a "/dev/$device" dev/; done
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
mount -t proc proc proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
pivot_root . mnt
umount --lazy /mnt
exec env -i container=test setpriv --bounding-set=-sys_boot,-sys_time,-sys_module,-syslog,-audit_control,-audit_read \
    /usr/lib/systemd/systemd --unit=multi-user.target
