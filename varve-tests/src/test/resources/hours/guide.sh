# SPDX-License-Identifier: Apache-2.0
# Types the pages of the guide in order, as root on a machine of its own (see "machine"), with the installed
# package, systemd, the system's libvirt and ssh. GuideIT checks the output of the same commands.
set -eEuo pipefail
trap 'printf "guide: line %s failed: %s\n" $LINENO "$BASH_COMMAND" >&2' ERR
cd

fail() { printf 'guide: %s\n' "$*" >&2; exit 1; }
same() { qemu-img compare -U -q "$1" "$(varve disk path "$2")" || fail "$2 does not read like $1"; }

# Types the commands of a page at a terminal, and answers yes to each question.
#   page NAME [SED]    SED adapts commands that cannot run here as printed
page() {
  awk '/^```/ { block = block ? "" : $0; next }
    /^<!-- guest: / { print "guest", $3, $4 }
    block == "```sh" { print }
    block == "```console" && (continued || sub(/^\$ /, "") || sub(/^nas\$ /, "as_nas ")) {
      print; continued = /[\\|]$/
    }' "/given/guide/$1.md" | sed -E "s/-m 2G -accel kvm/-m 128M -accel tcg/; ${2:-}" >typed
  [ -s typed ] || fail "$1.md has no commands"
  cat >terminal <<'TERMINAL'
stty -echo
trap 'printf "does not work as it stands: %s\n" "$BASH_COMMAND"' ERR
PS4='$ '
set -eEx
. ./typed
TERMINAL
  printf 'yes\n%.0s' {1..30} | SHELL=/bin/bash script -qefc 'bash terminal' /dev/null || fail "see above: $1.md"
}

# Runs a command that must be refused, and prints its cure.
cure() {
  if "$@" >/dev/null 2>refusal; then fail "not refused: $*"; fi
  sed -n 's/^  cure: //p' refusal
}

# The guest writes all the time, and does not react to the power button.
guest() {
  local pid
  [ "$1" = write ] || { pid=$(cat "/run/$2.pid") && kill "$pid" && tail --pid="$pid" -f /dev/null; }
}
virsh() { command virsh "${@/#shutdown/destroy}"; }
as_nas() { setpriv --reuid=varve --regid=varve --init-groups env HOME=/srv/nas "$@"; }
export -f guest virsh as_nas

# The package, made by "dev/package" a moment ago.
printf '#!/bin/sh\nexec "$@"\n' >/usr/local/bin/sudo
chmod +x /usr/local/bin/sudo
ln -s /given/varve-dist .
page install '/^dev.package$/d; s/tar.xz/tar.gz/'

# The guest fits into the first sector and counts in the second. ext4 uses neither.
mkdir -p files/etc/nginx /srv/images /mnt/lun7 /backup
# Here /var is a file system of its own, and adoption needs the images on that of the pool.
ln -s /srv/images /var/lib/libvirt/images
echo '127.0.0.1 localhost' >files/etc/hosts
head -c 16M /dev/urandom >files/data
mke2fs -q -t ext4 -d files system.raw 64M
dd if=/given/boot-sector of=system.raw conv=notrunc status=none
qemu-img convert -f raw -O qcow2 -c system.raw /tmp/debian.qcow2
cp /tmp/debian.qcow2 /var/lib/libvirt/images/shop.qcow2

useradd -r -d /var/lib/libvirt -s /usr/sbin/nologin libvirt-qemu
/usr/sbin/virtlogd -d
/usr/sbin/libvirtd -d
virsh define /dev/stdin <<DOMAIN
<domain type='qemu'>
  <name>shop</name><memory unit='MiB'>128</memory><os><type arch='x86_64'>hvm</type></os>
  <features><acpi/></features>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2'/><source file='/var/lib/libvirt/images/shop.qcow2'/>
      <target dev='vda' bus='virtio'/>
    </disk>
  </devices>
</domain>
DOMAIN
virsh start shop
page snapshots
page clones
page bring-in
page consistency
count() { varve disk read "$1" 512 2 | od -An -tu2 | tr -d ' '; }
[ "$(count shop@lunch)" != 0 ] || fail "the guest does not count"
page templates

# Images as their makers hand them out.
qemu-img convert -f raw -O qcow2 -c system.raw noble-server-cloudimg-amd64.img
qemu-img convert -f raw -O qcow2 -o cluster_size=2M system.raw Fedora-Cloud.x86_64.qcow2
qemu-img convert -f raw -O vpc -o subformat=fixed,force_size=on system.raw azure.vhd
qemu-img convert -f raw -O vmdk -o subformat=streamOptimized system.raw photon.vmdk
ln system.raw disk.raw
XZ_OPT=-0 tar -cJf debian-13-generic-amd64.tar.xz disk.raw
rm disk.raw
varve disk import main/ubuntu noble-server-cloudimg-amd64.img
varve disk import main/fedora Fedora-Cloud.x86_64.qcow2
varve disk import main/azure azure.vhd
varve disk import main/photon photon.vmdk
unpack=$(cure varve disk import main/trixie debian-13-generic-amd64.tar.xz)
bash -c "${unpack#*: }"
varve disk import main/trixie disk.raw
for disk in ubuntu fedora azure photon trixie; do same system.raw $disk; done

# Twenty clones, an upgrade that breaks one, and the way back.
varve snapshot create ubuntu@golden
varve clone fast ubuntu@golden app --count 20
varve snapshot create app-007@before-upgrade
varve disk write app-007 0 --pattern 0xff --length 8M
if qemu-img compare -q system.raw "$(varve disk path app-007)"; then fail "nothing was broken"; fi
varve snapshot revert app-007@before-upgrade --keep-as broken --yes
for disk in app-001 app-007 app-020; do same system.raw $disk; done

# Schedules. The timer of systemd comes round; here more often than as shipped.
mkdir -p /etc/systemd/system/varve-upkeep.timer.d
printf '[Timer]\nOnCalendar=*:*:0/5\n' >/etc/systemd/system/varve-upkeep.timer.d/often.conf
page schedules '/^varve upkeep$/d'
for ((i = 0; i < 100; i++)); do
  ! journalctl -o cat -u varve-upkeep | grep -q Finished || break
  sleep 1
done
systemctl stop varve-upkeep.timer
journalctl -o cat -u varve-upkeep | tee upkeep.log
grep -q 'taken' upkeep.log || fail "the timer took no snapshots"

# Another host: another user and another home, behind ssh.
grep '^useradd ' /given/guide/replication.md | sh
install -d -o varve /srv/nas/.ssh
install -d -m 755 /run/sshd
mkdir -p ~/.ssh
ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
as_nas ssh-keygen -q -t ed25519 -N '' -f /srv/nas/.ssh/id_ed25519
ssh-keygen -q -t ed25519 -N '' -f host-key
for host in nas vmhost; do echo "$host $(cat host-key.pub)"; done >/etc/ssh/ssh_known_hosts
/usr/sbin/sshd -f /dev/null -h ~/host-key
key=$(cut -d ' ' -f 2 ~/.ssh/id_ed25519.pub)
sed -n "/^restrict,/s#AAAA\.\.\.#$key#p" /given/guide/replication.md >/srv/nas/.ssh/authorized_keys
cp /srv/nas/.ssh/id_ed25519.pub ~/.ssh/authorized_keys
page replication
varve replica send main varve@nas:vault
same "$(as_nas varve disk path app-020)" app-020
as_nas varve doctor

page files
page space
mkdir -p /etc/systemd/system/varve-serve.service.d
sed -n '/^```ini/,/^```$/{/```/!p}' /given/guide/serve.md >/etc/systemd/system/varve-serve.service.d/group.conf
page serve 's/^varve serve .*/systemctl enable --now varve-serve/'
[ "$(virsh domblklist shop | awk '/vda/ { print $2 }')" = "$(varve disk path shop)" ] ||
  fail "the domain does not have its file again"
virsh destroy shop
systemctl disable --now varve-serve
page external-storage
page move

# A week by the clock, with a copy that follows to a small file system.
mkdir /mnt/usb
mount -t tmpfs -o size=160M usb /mnt/usb
varve pool create usb /mnt/usb/varve
varve replica forget vm:shop varve@nas:vault
varve replica forget main varve@nas:vault
varve schedule set main --keep none
varve schedule set main/app-007 --keep 6h,7d
varve replica send main/app-007 usb --follow
start=$(date +%s)
for ((hour = 42; hour <= 168; hour += 42)); do
  varve disk write app-007 40M --pattern $((hour % 256)) --length 64K >/dev/null
  faketime "@$((start + hour * 3600))" varve upkeep >upkeep.log || fail "upkeep: $(cat upkeep.log)"
done
taken=$(varve snapshot find -H main/app-007 | grep -c '@auto-')
[ "$taken" -ge 4 ] && [ "$taken" -le 13 ] || fail "$taken snapshots are left of a week"
same "$(varve disk path usb/app-007)" app-007

# The small file system fills up. What the refusal and the guide advise makes room.
varve pool set usb --undelete-for 7d
varve disk import usb/old system.raw
varve disk delete usb/old --yes
rest=$(($(stat -f -c '%a * %S' /mnt/usb) - (12 << 20)))
head -c "$rest" /dev/zero >/mnt/usb/other-things
$(cure varve disk import usb/new system.raw | grep -o 'varve pool collect usb --now')
varve disk import usb/new system.raw
same system.raw usb/new
# A monitor sees it too.
varve schedule set usb/new --keep 24h --stop-at 1%
if systemctl start varve-upkeep; then fail "upkeep did not tell that a store is full"; fi
systemctl is-failed varve-upkeep
[ "$(systemctl show -P ExecMainStatus varve-upkeep)" = 3 ] || fail "no exit code 3"
varve schedule set usb/new --keep none

page troubleshooting 's/^varve snapshot show shop@sunday/! &/'
mkdir /mnt/moved
mv /srv/images/varve /mnt/moved/
varve pool rescan /mnt/moved/varve --yes
varve doctor --fix
[ "$(virsh domblklist shop | awk '/vda/ { print $2 }')" = "$(varve disk path shop)" ] ||
  fail "the domain has not followed its pool"

# The disks outlive the program.
shop=$(varve disk path shop)
sudo apt remove -y varve
qemu-img check -q "$shop"
echo "the guide works as it stands"
