# SPDX-License-Identifier: Apache-2.0
# varve-serve.service gives clones a new identity with virt-sysprep.
. /given/service.sh
start_libvirt
use_server
# As much of a Linux system as libguestfs needs to recognize one.
mkdir -p tree/{bin,etc/systemd/system,lib/systemd,usr/bin,var/lib}
touch tree/{etc/fstab,lib/systemd/systemd,usr/bin/cloud-init}
cp /bin/true tree/bin/sh
printf 'ID=debian\nVERSION_ID=12\n' >tree/etc/os-release
echo 0123456789abcdef0123456789abcdef >tree/etc/machine-id
bootable_image /var/lib/libvirt/images/debian.qcow2
define_domain debian
here pool create main /var/lib/libvirt/images/varve
here vm adopt debian --pool main
here vm snapshot debian@v1

echo '#cloud-config' >user-data
varve vm clone debian@v1 web --sysprep --cloud-init "$PWD/user-data" --start
[ "$(virsh domstate web)" = running ]
has web-seed "$(here disk list)"
here vm snapshot web@new
identity=$(here snapshot files web@new /etc/machine-id --stdout)
[ -z "$identity" ]
echo 'the service works'
