# SPDX-License-Identifier: Apache-2.0
# Installs the .deb in a container with systemd (see "machine"), and runs commands under the
# restrictions of its units. /given/device has the major and minor number of a free block device.
. /given/service.sh
api() { curl -sS --fail-with-body --unix-socket /run/varve/varve-api.sock "http://varve/api/v1/$1" -d "$2"; }

[ "$(show varve-serve ActiveState) $(show varve-upkeep.timer ActiveState)" = 'inactive inactive' ]
for unit in libvirtd virtqemud libvirt-guests; do
  has "\b$unit.service" "$(show varve-upkeep After)"
  has "\b$unit.service" "$(show varve-serve Before)"
done
# Any DeviceAllow, even an implied one, denies all other devices. Not every container enforces that.
for unit in varve-serve varve-upkeep; do
  [ "$(show $unit DevicePolicy)$(show $unit DeviceAllow)" = auto ]
done

start_sshd 'disk receive main'

# A disk on a block device, and one that a QEMU of another user has open.
mknod /dev/lun b $(</given/device)
varve pool create san /dev/lun --kind external
varve disk create san/db 1M --format-device --yes
varve pool create main /srv/varve
varve disk create main/shop 16M
varve disk write shop 0 --pattern 1 --length 8M
varve snapshot create shop@old
varve disk write shop 0 --pattern 2 --length 64K
varve snapshot create shop@new
install -d -o nobody /run/vm
chown -R nobody /srv/varve/layers
setpriv --reuid=nobody --regid=nogroup --clear-groups qemu-system-x86_64 -accel tcg -m 16 -S -nodefaults \
  -display none -daemonize -pidfile /run/vm/pid -qmp unix:/run/vm/qmp,server=on,wait=off \
  -drive "file=$(varve disk path shop),format=qcow2,if=virtio"
varve vm add shop --qmp /run/vm/qmp
varve replica send main/shop nas:main --follow --no-snapshot
# This merge runs only if upkeep can see that the VM is the layer's only reader.
varve snapshot delete shop@old --background --yes
has merge "$(varve job list -H)"
varve schedule set pool:main --keep 24h --stop-at 100%
varve schedule set pool:san --keep 24h --stop-at 100%

mkdir /etc/systemd/system/varve-upkeep.timer.d
printf '[Timer]\nOnCalendar=\nOnActiveSec=0\nAccuracySec=1ms\n' >/etc/systemd/system/varve-upkeep.timer.d/now.conf
systemctl enable --now varve-upkeep.timer
upkeep_has_run() { [ "$(show varve-upkeep ExecMainExitTimestampMonotonic)" != 0 ]; }
await upkeep_has_run
[ "$(show varve-upkeep ExecMainStatus)" = 0 ]
has 'san/db@auto-' "$(varve snapshot find -H san/db)"
has 'main/shop@auto-' "$(nas snapshot find -H)"
[ -z "$(varve job list -H)" ]

# status notices a timer that does not run, and vm protect enables it.
systemctl disable --now varve-upkeep.timer
rm -r /etc/systemd/system/varve-upkeep.timer.d
systemctl daemon-reload
has '^! .*varve-upkeep.timer is not running' "$(varve status || true)"
varve vm protect shop --keep 7d --to nas:main --yes
[ "$(show varve-upkeep.timer UnitFileState) $(show varve-upkeep.timer ActiveState)" = 'enabled active' ]
varve status
systemctl stop varve-upkeep.timer varve-upkeep

systemctl enable --now varve-serve
api pools/main/disks/shop/snapshots '{"name":"api"}'
api copies '{"what":"main/shop","to":"nas:main","noSnapshot":true}'
has 'main/shop@api' "$(nas snapshot find -H)"
api pools/san/disks/db/snapshots '{"name":"api"}'
# The directories of a pool that a group shares are set-group-ID.
install -d -m 2775 -g nogroup /srv/team
api pools '{"name":"team","folder":"/srv/team"}'
[ "$(stat -c '%G %a' /srv/team/layers)" = 'nogroup 2775' ]
# After a takeover, the server kills the QEMU that has lost its disks. CAP_KILL is bit 5.
[ $((0x$(sed -n 's/^CapEff:\t//p' "/proc/$(show varve-serve MainPID)/status") >> 5 & 1)) = 1 ]

# A cluster's etcd is a unit of its own, which a restart of the server leaves running.
systemctl disable --now varve-serve
varve cluster create --address 127.0.0.1
[ "$(show varve-serve UnitFileState) $(show varve-etcd ActiveState)" = 'enabled active' ]
etcd=$(show varve-etcd MainPID)
systemctl restart varve-serve
await varve cluster status
[ "$(show varve-etcd MainPID)" = "$etcd" ]
systemctl stop varve-etcd
await varve cluster status
varve cluster leave
[ "$(show varve-etcd ActiveState)" != active ]

# An upgrade restarts the server. Removal stops the units, and even a purge keeps all data.
# The version before it may have had no mount helper.
systemctl stop varve-mount.socket
server=$(show varve-serve MainPID)
/var/lib/dpkg/info/varve.postinst configure 0.0.1
[ "$(show varve-serve ActiveState)" = active ]
[ "$(show varve-serve MainPID)" != "$server" ]
[ "$(show varve-mount.socket ActiveState)" = active ]
touch /usr/lib/varve/start/log
mkdir -p /var/cache/varve-mount
dpkg --no-triggers --purge varve
[ "$(show varve-serve ActiveState) $(show varve-upkeep.timer ActiveState)" = 'inactive inactive' ]
[ ! -e /usr/lib/varve ]
[ ! -e /run/varve-mount/socket ]
[ ! -e /var/cache/varve-mount ]
[ -z "$(find /etc/systemd/system -type l -name 'varve-*')" ]
[ -s /var/lib/varve/catalog.db ]
[ -s /srv/varve/varve-books ]
echo 'the units work'
