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

# A reset keeps that identity, and another version is prepared too.
virsh -q destroy web
here disk write debian 15M --pattern 7 --length 4K
here vm snapshot debian@v2
here disk write web 14M --pattern 9 --length 4K
here vm reset web
cmp <(here disk read web 0 16M) <(here disk read web@origin 0 16M)
varve vm reset web --to debian@v2
here vm reset web
here vm snapshot web@moved
identity=$(here snapshot files web@moved /etc/machine-id --stdout)
[ -z "$identity" ]
cmp <(here disk read web 15M 4K) <(here disk read debian 15M 4K)
has 'clone of debian@v2, newest' "$(here vm show web)"
here doctor
echo 'the service works'
