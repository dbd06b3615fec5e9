#!/usr/bin/env bash
# install_system.sh HOST: writes a host's disk, with its users, sshd, sudo and the journal.
#
# The user ops runs Kedge's commands and Ansible. The user deploy has only the sudo rule of docs/run.md, and guest needs a password.
set -euo pipefail
cd "${KEDGE_HOSTS_DIR:?}"
for key in host_key user_key; do [ -e $key ] || ssh-keygen -q -t ed25519 -N '' -f $key; done
mkdir "$1"
cd "$1"
mkdir -p dev mnt proc root run sys usr opt/{ansible,maven} var/{lib,log/journal} etc/{pam.d,ssh,systemd/system}
mkdir -m 1777 tmp var/tmp
ln -s usr/{bin,sbin,lib,lib64} .
cp -a /etc/{alternatives,java*,ld.so.cache,os-release,hosts} etc/
openssl rand -hex 16 >etc/machine-id
printf '%s: files\n' passwd group shadow hosts >etc/nsswitch.conf

cat >etc/passwd <<'END'
root:*:0:0::/root:/bin/bash
sshd:*:100:65534::/run/sshd:/usr/sbin/nologin
kafka:*:900:900::/var/lib/kafka:/usr/sbin/nologin
ops:*:1000:100::/home/ops:/bin/bash
deploy:*:1001:100::/home/deploy:/bin/bash
guest:*:1002:100::/home/guest:/bin/bash
END
printf '%s\n' root:x:0: tty:x:5: users:x:100: kafka:x:900:ops nogroup:x:65534: >etc/group
install -d -o 1000 home/ops home/ops/.ssh
install -d -o 1001 home/deploy
install -d -o 1002 home/guest

printf '%s\n' 'auth required pam_unix.so' {account,session}' required pam_permit.so' >etc/pam.d/sudo
printf '%s\n' 'auth sufficient pam_rootok.so' {account,session}' required pam_permit.so' | tee etc/pam.d/su >etc/pam.d/su-l
cat >etc/sudoers <<'END'
Defaults env_reset, use_pty, umask=0077, secure_path="/usr/sbin:/usr/bin"
ops ALL=(ALL) NOPASSWD: ALL
deploy ALL=(root) NOPASSWD: /opt/kedge/bin/kedge migrate host
guest ALL=(ALL) ALL
END

install -m 600 ../host_key etc/ssh/
install -m 600 -o 1000 ../user_key home/ops/.ssh/id_ed25519
cp ../user_key.pub etc/ssh/authorized_keys
echo "kafka? $(cat ../host_key.pub)" >etc/ssh/ssh_known_hosts
cat >etc/ssh/sshd_config <<'END'
HostKey /etc/ssh/host_key
AuthorizedKeysFile /etc/ssh/authorized_keys
AllowUsers ops deploy guest
Subsystem sftp /usr/lib/openssh/sftp-server
END

printf '[Journal]\nReadKMsg=no\nAudit=\nRateLimitBurst=0\n' >etc/systemd/journald.conf
cd etc/systemd/system
for target in basic network-online shutdown; do printf '[Unit]\nDefaultDependencies=no\n' >$target.target; done
printf '[Unit]\nWants=systemd-journald.service\nAfter=systemd-journald.service\n' >sysinit.target
printf '[Unit]\nWants=ssh.service\nAllowIsolate=yes\n' >multi-user.target
printf '[Service]\nType=notify\nExecStart=/usr/sbin/sshd -D -e\nRuntimeDirectory=sshd\n' >ssh.service
cat >systemd-journald.service <<'END'
[Unit]
DefaultDependencies=no
Requires=systemd-journald.socket
[Service]
Type=notify
ExecStart=/usr/lib/systemd/systemd-journald
ExecStartPost=/usr/bin/journalctl --flush
FileDescriptorStoreMax=100
StandardOutput=null
END
cp /usr/lib/systemd/system/systemd-journald.socket .
