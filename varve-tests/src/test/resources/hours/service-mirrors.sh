# SPDX-License-Identifier: Apache-2.0
# A VM with UEFI and a TPM is protected through varve-serve.service, with its disk left in place.
. /given/service.sh
start_libvirt
start_sshd 'disk receive main'
use_server
image=/var/lib/libvirt/images/shop.qcow2
bootable_image $image
define_domain shop --machine q35 --boot uefi --tpm emulator,model=tpm-crb
virsh -q start shop

here pool create main /srv/varve
echo secret >password
varve repo add offsite /srv/backups --password-file "$PWD/password"
postpone_timer
varve vm protect shop --leave-disks --pool main --keep 7d --to nas:main --to repo::offsite
[ "$(show varve-upkeep.timer UnitFileState) $(show varve-upkeep.timer ActiveState)" = 'enabled active' ]
has 'main/shop@auto-' "$(nas snapshot find -H)"

# Back to the lost image, with its owner, and to the firmware state.
virsh -q destroy shop
chown libvirt-qemu $image
varve vm snapshot shop@off
cp -R /var/lib/libvirt/swtpm /var/lib/libvirt/qemu/nvram .
rm -r $image /var/lib/libvirt/swtpm/* /var/lib/libvirt/qemu/nvram/*
varve vm revert shop@off --to-original --yes
qemu-img compare boot.raw $image
[ "$(stat -c %U $image)" = libvirt-qemu ]
diff -r -x .lock swtpm /var/lib/libvirt/swtpm
diff -r nvram /var/lib/libvirt/qemu/nvram
virsh -q start shop
echo 'the service works'
