# SPDX-License-Identifier: Apache-2.0
# A VM with UEFI and a TPM is protected through varve-serve.service, with its disk left in place. Then
# varve-upkeep.service does the scheduled work.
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
varve repo add offsite /srv/backups --password-file "$PWD/password" --auto-prune
# The run of the timer that vm protect enables would race with this test.
mkdir /etc/systemd/system/varve-upkeep.timer.d
printf '[Timer]\nOnCalendar=\nOnActiveSec=1d\n' >/etc/systemd/system/varve-upkeep.timer.d/later.conf
systemctl daemon-reload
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

# Work for upkeep: a first mirror of a running VM, hooks, a boot test, and a repository to prune.
here vm protect --all --except shop --pool main --keep 7d --to repo::offsite --test-boot 1w --pattern up
bootable_image /var/lib/libvirt/images/web.qcow2
define_domain web
virsh -q start web
head -c 80M /dev/urandom >junk.raw
here disk import main/junk "$PWD/junk.raw"
here snapshot create junk@old
here backup create junk offsite --no-snapshot
here backup delete offsite junk@old --yes
here disk delete junk --yes
here backup check offsite
here hook set files --on upkeep-ok --command 'varve snapshot files shop@off /etc/hosts --to /srv/hosts'
systemctl start varve-upkeep
cmp /srv/hosts tree/etc/hosts
has 'web.* boots' "$(here vm verify --list)"
[ "$(du -sm /srv/backups | cut -f 1)" -lt 40 ]
echo 'the service works'
