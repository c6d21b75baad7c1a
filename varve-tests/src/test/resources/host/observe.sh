# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Observes the reference host with virsh, qemu-img and restic. Nothing here runs Varve.

# disks VM: prints the device, the format and the path of each disk.
disks() {
  virsh dumpxml "$1" | awk -F"'" '
    /^    <disk .*device=.disk./ { disk = 1 }
    disk && /^      <driver / { format = $4 }
    disk && /^      <source / { path = $2 }
    disk && /^      <target / { print $2, format, path; disk = 0 }'
}

# digest FORMAT PATH: of the guest's data, however it is stored.
digest() {
  if [ -e "$2" ] && qemu-img convert -U -f "$1" -O qcow2 -m 1 -S 64k "$2" "$DRIVES/copy"; then
    sha256sum <"$DRIVES/copy"
  else
    echo unreadable
  fi
}

# fact SUBJECT ASPECT: prints each line of its input behind the two.
fact() { sed "s/^ */$1\t$2\t/; /\t\$/d"; }

# The names of the files in a pool of Varve change with each snapshot. libvirt's default path of
# the UEFI variables is the same, whether the definition states it or not. The record of
# withheld items has no effect on the VM.
definition() {
  virsh dumpxml --inactive --security-info "$1" |
    sed -E '/^      <backingStore /,/^      <\/backingStore>/d; /<backingStore\/>/d
      \#<nvram>/var/lib/libvirt/qemu/nvram/'"$1"'_VARS.fd</nvram>#d
      /<withheld:items/,/<\/withheld:items>/d
      s#/layers/[^ ]*\.qcow2#/layers/LAYER#'
}

observe() {
  for vm in $(virsh list --all --name); do
    definition "$vm" | fact "$vm" definition
    virsh domstate "$vm" | fact "$vm" power
    virsh dominfo "$vm" | grep Autostart | fact "$vm" autostart
    disks "$vm" | while read -r device format path; do
      digest "$format" "$path" | fact "$vm" "data of $device"
    done
    for file in "/var/lib/libvirt/qemu/nvram/${vm}_VARS.fd" \
      "/var/lib/libvirt/swtpm/$(virsh domuuid "$vm")/tpm2/tpm2-00.permall"; do
      [ ! -e "$file" ] || sha256sum "$file"
    done | fact "$vm" firmware
  done
  for network in $(virsh net-list --all --name); do
    { virsh net-dumpxml --inactive "$network"; virsh net-dumpxml "$network"; virsh net-info "$network"; } |
      grep -iv 'uuid\|<network' | fact "$network" network
  done
  for pool in $(virsh pool-list --all --name); do
    { virsh pool-dumpxml --inactive "$pool" | grep '<pool\|<path'; virsh pool-info "$pool" | grep 'State\|Autostart'; } |
      fact "$pool" pool
  done
}

# says VM: prints what the guest writes to its serial port.
says() { timeout 100 grep -aom1 'I am [a-z0-9]*\s*$' "$(virsh ttyconsole "$1")"; }

# restic_json COMMAND...: asks restic about the connected drive.
restic_json() {
  restic --no-cache --no-lock --repo /srv/backup/vms --password-file "$DRIVES/password" --json "$@"
}
