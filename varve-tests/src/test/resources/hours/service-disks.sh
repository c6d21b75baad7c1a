# SPDX-License-Identifier: Apache-2.0
# varve-serve.service moves, merges, serves and releases the disk of a VM whose QEMU has another user.
. /given/service.sh
start_libvirt
use_server --group libvirt-qemu
bootable_image /var/lib/libvirt/images/shop.qcow2
define_domain shop --memorybacking source.type=memfd,access.mode=shared
virsh -q start shop
here pool create main /srv/main
here pool create fast /srv/fast
source_of() { virsh dumpxml shop | grep -A 3 '<disk '; }

# Both pools are on another file system than the image, so the disk is copied while the VM runs.
varve vm adopt shop --pool main
here vm snapshot shop@old
varve vm move shop --pool fast
has /srv/fast "$(source_of)"
varve vm delete shop@old --yes
varve pool collect fast

varve vm stop shop --force
varve vm serve shop
varve vm start shop
has nbd "$(source_of)"
varve vm snapshot shop@served --memory
# No other process of QEMU's user gets the disk, or a snapshot that is not served by its name.
intrude() {
  setpriv --reuid=libvirt-qemu --regid=libvirt-qemu --clear-groups \
    qemu-img info "nbd+unix:///$1?socket=/run/varve/nbd.sock" 2>&1
}
has 'belongs to another VM' "$(intrude fast/shop || true)"
has 'belongs to another VM' "$(intrude shop@served || true)"
qemu-img info 'nbd+unix:///shop@served?socket=/run/varve/nbd.sock'
varve attach fast/shop@served
intrude shop@served
varve detach fast/shop@served
varve snapshot files shop@served /etc/hosts --stdout | cmp - tree/etc/hosts
virsh -q destroy shop
has 'belongs to another VM' "$(intrude fast/shop || true)"
virsh dumpxml shop | sed '/<uuid>/d; s|<name>shop<|<name>guest<|' >guest.xml
# Another domain gets it only if its own definition names it.
virsh -q create guest.xml
virsh -q destroy guest
varve vm serve shop --off
varve attach fast/shop --vm shop --vhost
virsh -q start shop
has vhost "$(source_of)"
virsh -q destroy shop
varve detach fast/shop --vm shop

varve scrub fast
varve doctor
mkdir /home/images
varve vm release shop --to /home/images
qemu-img compare boot.raw /home/images/*
echo 'the service works'
