# SPDX-License-Identifier: Apache-2.0
# varve-upkeep.service mirrors, backs up and boots a new libvirt VM, runs a hook, and prunes a repository.
. /given/service.sh
start_libvirt
postpone_timer
varve pool create main /srv/varve
echo secret >password
varve repo add offsite /srv/backups --password-file password --auto-prune
varve vm protect --all --pool main --keep 7d --to repo::offsite
bootable_image /var/lib/libvirt/images/web.qcow2
define_domain web
virsh -q start web

# Enough unused data for a prune.
head -c 80M /dev/urandom >junk.raw
varve disk import main/junk "$PWD/junk.raw"
varve snapshot create junk@old
varve backup create junk offsite --no-snapshot
varve backup delete offsite junk@old --yes

varve hook set files --on upkeep-ok --command 'varve snapshot files repo::offsite/web /etc/hosts --to /srv/hosts'
systemctl start varve-upkeep
cmp /srv/hosts tree/etc/hosts
rm /srv/hosts
varve vm verify web --every 1w --pattern up
systemctl start varve-upkeep
has 'web.* boots' "$(varve vm verify --list)"
[ "$(du -sm /srv/backups | cut -f 1)" -lt 40 ]
echo 'the service works'
