# SPDX-License-Identifier: Apache-2.0
# Sourced by the tests of the packaged units, in a container with systemd (see "machine"). Installs the .deb.
set -eEuo pipefail
# The cause comes last, because the summary of a test run has only the end of the log.
failed() {
  local output
  output=$(tail -n 3 /given/log)
  journalctl -o cat -n 60 -u 'varve-*' || true
  printf '%s\n%s: line %s failed: %s\n' "$output" "$@"
} >&2
trap 'failed "$BASH_SOURCE" $LINENO "$BASH_COMMAND"' ERR
cd

await() {
  local deadline=$((SECONDS + 200))
  until "$@"; do
    [ $SECONDS -lt $deadline ]
    sleep 0.1
  done
}
has() { grep -E -- "$1" <<<"$2" >/dev/null || { printf 'no "%s" in: %s\n' "$1" "$2" >&2; false; }; }
show() { systemctl show --value -p "$2" "$1"; }
# For steps that are not under test: a command without TLS takes a third of the time.
here() { VARVE_SERVER= varve "$@"; }
nas() { here --home /srv/nas/home "$@"; }

# Starts varve-serve.service on the container's own loopback interface, and sends all later commands to it.
use_server() {
  echo "VARVE_SERVE_OPTIONS='--https 127.0.0.1:443 $*'" >/etc/default/varve
  systemctl start varve-serve
  VARVE_TOKEN=$(varve token create test --role admin | grep -o 'varve_test_[^ ]*')
  export VARVE_JAVA_OPTS=-XX:TieredStopAtLevel=1
  export VARVE_TOKEN VARVE_SERVER=https://localhost VARVE_CA=/var/lib/varve/tls/server.crt
}

# vm protect enables the timer, whose run would race with the test.
postpone_timer() {
  mkdir /etc/systemd/system/varve-upkeep.timer.d
  printf '[Timer]\nOnCalendar=\nOnActiveSec=1d\n' >/etc/systemd/system/varve-upkeep.timer.d/later.conf
  systemctl daemon-reload
}

start_libvirt() {
  id libvirt-qemu >/dev/null 2>&1 || useradd -r -d /var/lib/libvirt -s /usr/sbin/nologin libvirt-qemu
  # The container's cgroups and devices are not libvirt's to manage.
  mkdir -p /etc/libvirt /var/lib/libvirt/images
  printf '%s\n' 'cgroup_controllers = []' 'namespaces = []' 'remember_owner = 0' >/etc/libvirt/qemu.conf
  /usr/sbin/virtlogd -d
  /usr/sbin/libvirtd -d
}

# bootable_image FILE: a qcow2 image with an ext4 file system, whose first sector prints "up" on the serial port.
bootable_image() {
  mkdir -p tree/etc
  echo '127.0.0.1 shop' >tree/etc/hosts
  mke2fs -q -F -t ext4 -d tree boot.raw 16M
  # mov dx,0x3f8; then mov al,CHARACTER and out dx,al for each; hlt in a loop
  printf '\xba\xf8\x03\xb0u\xee\xb0p\xee\xb0\n\xee\xf4\xeb\xfd' | dd of=boot.raw conv=notrunc status=none
  printf '\x55\xaa' | dd of=boot.raw bs=1 seek=510 conv=notrunc status=none
  qemu-img convert -f raw -O qcow2 boot.raw "$1"
}

# define_domain NAME [VIRT-INSTALL-OPTION...], with the disk /var/lib/libvirt/images/NAME.qcow2
define_domain() {
  virt-install --connect qemu:///system --name "$1" --virt-type qemu --memory 128 --vcpus 1 --import \
    --osinfo generic --disk "/var/lib/libvirt/images/$1.qcow2,format=qcow2,bus=virtio" --network none \
    --graphics none --controller usb,model=none --print-xml "${@:2}" >"$1.xml"
  virsh -q define "$1.xml"
}

# start_sshd COMMAND: a second home, "nas", that root's key reaches on the container's own loopback interface.
start_sshd() {
  mkdir -p .ssh /run/sshd
  ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
  ssh-keygen -q -t ed25519 -N '' -f host-key
  echo "nas $(<host-key.pub)" >.ssh/known_hosts
  echo "restrict,command=\"varve --home /srv/nas/home $1\" $(<.ssh/id_ed25519.pub)" >.ssh/authorized_keys
  /usr/sbin/sshd -f /dev/null -h "$PWD/host-key" -o ListenAddress=127.0.0.1 -o UsePAM=yes
  nas pool create main /srv/nas/pool
}

# Container images forbid maintainer scripts to start and stop services.
rm -f /usr/sbin/policy-rc.d
dpkg --no-triggers --force-unsafe-io -i /given/*.deb
