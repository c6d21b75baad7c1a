# SPDX-License-Identifier: Apache-2.0
# A libvirt VM is snapshotted, backed up, drilled and restored through varve-serve.service.
. /given/service.sh
start_libvirt
use_server --group libvirt-qemu
bootable_image /var/lib/libvirt/images/shop.qcow2
define_domain shop
virsh -q start shop

varve pool create main /var/lib/libvirt/images/varve
varve vm adopt shop --pool main
varve vm snapshot shop@monday
varve vm snapshot shop@lunch --memory
varve vm revert shop@lunch --restart --discard --yes
echo secret >password
varve repo add offsite /srv/backups --password-file "$PWD/password"
varve backup create shop offsite
varve backup check offsite --read-data
here pool create usb /srv/usb
varve vm replicate shop usb

has hosts "$(varve snapshot files shop@monday /etc)"
for source in shop@monday usb/shop@monday repo::offsite/shop; do
  varve snapshot files $source /etc/hosts --stdout | cmp - tree/etc/hosts
done

varve vm verify shop@monday --pattern up
has ' booted' "$(varve vm restore repo::offsite --all --drill --pool main --pattern up)"

virsh -q destroy shop
varve vm restore repo::offsite/shop --replace --start --yes
[ "$(virsh domstate shop)" = running ]
varve vm restore repo::offsite/shop --pool main --as live --live
[ "$(virsh domstate live)" = running ]
for disk in shop live; do
  qemu-img compare -U boot.raw "$(virsh domblklist $disk | awk '/vda/ { print $2 }')"
done
echo 'the service works'
