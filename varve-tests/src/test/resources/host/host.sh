# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# What the administrator and the guests of the reference host do. It runs in the namespaces of
# dev/full-guest/private-libvirt. DRIVES is the directory of the drives, which outlive a system.
set -euo pipefail
PATH=$VARVE_BIN:$PATH:/usr/sbin
images=/srv/images/vms

# drive NAME SIZE: makes an empty drive.
drive() {
  rm -f "$DRIVES/$1"
  truncate -s "$2" "$DRIVES/$1"
  mkfs.ext4 -q -m 0 -O ^has_journal "$DRIVES/$1"
}

# connect NAME DIRECTORY
connect() {
  mkdir -p "$2"
  if mountpoint -q "$2"; then umount "$2"; fi
  mount -o loop "$DRIVES/$1" "$2"
}

power_off() {
  for vm in $(virsh list --name); do virsh -q destroy "$vm"; done
}

disconnect_all() {
  power_off
  for each in /srv/images /srv/mirrors /srv/backup; do
    if mountpoint -q $each; then umount $each; fi
  done
}

# What a new installation has: the host's network card, and libvirt's network without fixed leases.
install_system() {
  ip link add eno1 type veth peer name switch
  mkdir -p /srv/share
  virsh -q net-define /dev/stdin <<END
<network><name>default</name><forward/><bridge name='virbr0'/><mac address='52:54:00:00:00:01'/>
  <ip address='192.168.122.1' netmask='255.255.255.0'>
    <dhcp><range start='192.168.122.2' end='192.168.122.254'/></dhcp>
  </ip>
</network>
END
  virsh -q 'net-autostart default; net-start default'
}

# on_day DAYS COMMAND...: -1 is yesterday, and +1 tomorrow.
on_day() {
  NO_FAKE_STAT=1 FAKETIME_DONT_FAKE_MONOTONIC=1 FAKETIME_FORCE_MONOTONIC_FIX=0 \
    faketime -m -f "$1d" "${@:2}"
}

add_repository() { varve repo add "$1" /srv/backup/vms --password-file "$DRIVES/password"; }

# killed_after LINES COMMAND...: kills a command when it has printed that many lines.
killed_after() {
  local pid
  exec 3< <(exec "${@:2}" 2>&1)
  pid=$!
  for _ in $(seq "$1"); do IFS= read -r _ <&3 || return 1; done
  kill -9 $pid
  cat <&3
}

# boot_sector NAME: prints a boot sector that says the name on the serial port, 18 times a second.
boot_sector() {
  python3 - "$1" <<'END'
import sys
code = bytes.fromhex("fbbaf803")  # sti; mov dx, 0x3f8
for letter in f"I am {sys.argv[1]}\n".encode():
    code += bytes([0xB0, letter, 0xEE])  # mov al, letter; out dx, al
code += bytes([0xF4, 0xEB, 256 - len(code) - 3])  # hlt; jmp to the start
sys.stdout.buffer.write(code.ljust(510, b"\0") + bytes.fromhex("55aa"))
END
}

# image NAME FORMAT SIZE: creates an image that starts with a mebibyte that no other one has.
image() {
  head -c 1M /dev/urandom >/run/data
  qemu-img create -q -f "$2" "$images/$1.$2" "$3"
  qemu-io -f "$2" -c "write -q -s /run/data 0 1M" "$images/$1.$2"
}

# bootable VM: makes the VM say its name.
bootable() {
  boot_sector "$1" >/run/data
  guest_io "$1" vda "write -q -s /run/data 0 512"
}

# guest_io VM DEVICE COMMAND: a write of the guest, whether it runs or not.
guest_io() {
  local index source format
  if [ "$(virsh domstate "$1")" = running ]; then
    index=$(($(printf %d "'${2: -1}") - 97))
    for each in "$3" flush; do
      virsh -q qemu-monitor-command --hmp "$1" \
        "qemu-io -d /machine/peripheral/virtio-disk$index/virtio-backend \"$each\"" >/dev/null
    done
  else
    read -r _ format source < <(disks "$1" | grep "^$2 ")
    qemu-io -f "$format" -c "$3" "$source"
  fi
}

# work BLOCK: each guest writes random data to that block of each disk.
work() {
  for vm in $(virsh list --all --name); do
    [ "$vm" != template ] || continue
    for device in $(disks "$vm" | cut -d' ' -f1); do
      head -c 64K /dev/urandom >/run/data
      guest_io "$vm" "$device" "write -q -s /run/data $((1024 + $1 * 64))k 64k"
    done
  done
}

# install_vm NAME OPTIONS...
install_vm() {
  virt-install --name "$1" --virt-type qemu --memory 64 --import --osinfo linux2022 \
    --graphics none --print-xml "${@:2}" 2>/run/errors >/run/domain.xml ||
    { cat /run/errors >&2; return 1; }
  virsh -q define /run/domain.xml
}

# install_server NAME NUMBER OPTIONS...: a VM with a fixed lease, which boots.
install_server() {
  image "$1" qcow2 8M
  install_vm "$1" --disk "$images/$1.qcow2" --network "network=default,mac=52:54:00:00:00:$2" "${@:3}"
  virsh -q net-update default add ip-dhcp-host \
    "<host mac='52:54:00:00:00:$2' name='$1' ip='192.168.122.$2'/>" --live --config
  bootable "$1"
}

# install_vms BLOCK_DEVICE
install_vms() {
  mkdir $images
  virsh -q "pool-define-as images dir --target $images; pool-autostart images; pool-start images"
  install_server app 10
  install_server db 11
  install_server template 12
  install_server mail 13
  install_server gone 14
  virsh -q net-update default add dns-host \
    "<host ip='192.168.122.11'><hostname>database</hostname></host>" --live --config

  image files raw 8M
  head -c 1M /dev/urandom | dd of="$1" conv=fsync status=none
  install_vm files --disk $images/files.raw,format=raw --disk "$1",format=raw \
    --filesystem /srv/share,share --cputune vcpupin0.vcpu=0,vcpupin0.cpuset=0 \
    --graphics vnc,password=secret --network none
  bootable files

  for vm in secure windows edge broken; do image $vm qcow2 8M; done
  image thin qcow2 2T
  install_vm secure --disk $images/secure.qcow2 --boot uefi --tpm emulator --network none
  install_vm windows --disk $images/windows.qcow2 --osinfo win11 --graphics vnc
  install_vm edge --disk $images/edge.qcow2 --network type=direct,source=eno1,source.mode=bridge
  install_vm broken --disk $images/broken.qcow2 --network none
  install_vm thin --disk $images/thin.qcow2 --network none
  guest_io thin vda "write -q -P 7 2047G 64k"
  # virt-install accepts only the devices that this machine has.
  install_vm appliance --disk none --boot network --network none
  virsh -q attach-device appliance /dev/stdin --config <<END
<hostdev mode='subsystem' type='usb'><source><vendor id='0x1234'/><product id='0x5678'/></source></hostdev>
END
  # The first start creates the UEFI variables and the TPM's state.
  virsh -q 'start secure --paused; destroy secure; autostart app; autostart mail; autostart gone'
}

# No backup has the password of the file server's display.
set_display_password() {
  virsh dumpxml --inactive files |
    sed -E "s/<graphics .*/<graphics type='vnc' passwd='secret'>/; /<listen /d" |
    virsh -q define /dev/stdin
}

# Makes the images' drive 80 % full.
fill_drive() {
  read -r size used < <(df -B1 --output=size,used /srv/images | tail -1)
  fallocate -l $((size * 8 / 10 - used)) /srv/images/other-data
}

# protect DAYS direct|mirrors: the guide's set-up, with drive a connected in the end.
protect() {
  connect b /srv/backup
  add_repository b
  connect a /srv/backup
  add_repository a
  varve pool create main /srv/images/varve
  local how=(--direct --quiesce) pool=main
  if [ "$2" = mirrors ]; then
    varve pool create mirrors /srv/mirrors/varve
    how=(--pool mirrors) pool=mirrors
  fi
  for vm in template app db; do on_day "$1" varve vm adopt $vm --pool main; done
  for vm in clone1 clone2; do
    on_day "$1" varve vm clone template@adopted $vm
    bootable $vm
  done
  for vm in app db mail files gone clone1; do virsh -q start $vm; done
  on_day "$1" varve vm protect --all "${how[@]}" --keep 14d --dest-keep 30d \
    --to repo::a --to repo::b --away 14d
  on_day "$1" varve vm protect app,db
  on_day "$1" varve vm protect files --dest-keep 30d,12mo
  [ $pool = main ] || on_day "$1" varve schedule set mirrors/files-vdb --keep 90d
}
