# SPDX-License-Identifier: Apache-2.0
# varve-serve.service reads each kind of file system through varve-mount@.service.
. /given/service.sh
use_server
here pool create main /srv/varve
mkdir -p tree/etc
echo web >tree/etc/hostname
chown 1234:70000 tree/etc/hostname
chmod 640 tree/etc/hostname

snapshot_of() {
  here disk import "main/$1" "$PWD/$1.raw" --format raw
  here snapshot create "$1@now"
}
helpers() { systemctl list-units --no-legend --plain 'varve-mount@*' | cut -d ' ' -f 1; }
no_helper() { [ -z "$(helpers)" ]; }
is_copy() { cmp tree/etc/hostname "$1" && [ "$(stat -c '%u:%g %a' "$1")" = '1234:70000 640' ]; }

# ext, with a journal to replay. A download, as Cockpit makes it, can keep the owners.
mke2fs -q -t ext4 -d tree ext.raw 8M
debugfs -w -R 'feature needs_recovery' ext.raw
snapshot_of ext
has '"journal" *: *"replayed"' "$(varve snapshot files ext@now /etc --json)"
mkdir download
curl -sS --fail --unix-socket /run/varve/varve-api.sock \
  'http://varve/api/v1/pools/main/disks/ext/snapshots/now/files/content?path=/etc&owners=true' | tar -x -C download
is_copy download/etc/hostname

# NTFS, through a junction to C:\etc, which ntfs-3g shows with its mount point.
truncate -s 8M ntfs.raw
mkntfs -q -F -Q ntfs.raw
ntfs-3g -o no_detach ntfs.raw /mnt &
await mountpoint -q /mnt
cp -R tree/etc /mnt/
mkdir /mnt/junction
target=$(printf '\\??\\C:\\etc\0\0' | iconv -t UTF-16LE | od -An -v -tx1 | tr -d ' \n')
setfattr -h -n system.ntfs_reparse_data -v "0x030000a0200000000000140016000000$target" /mnt/junction
umount /mnt
wait $!
snapshot_of ntfs
[ "$(varve snapshot files ntfs@now /junction/hostname --stdout)" = web ]

# XFS, in the appliance.
truncate -s 300M xfs.raw
printf '%s\n' - '0 0' 'd--755 0 0' 'etc d--755 0 0' "hostname ---640 1234 70000 $PWD/tree/etc/hostname" '$' '$' >proto
mkfs.xfs -q -p proto xfs.raw
snapshot_of xfs
varve snapshot files xfs@now /etc --to "$PWD/from-xfs" --owners
is_copy from-xfs/hostname
await no_helper

# Only root reaches the helper. It has no capability on the host, no network, and none of the host's data.
[ "$(stat -c '%U %a' /run/varve-mount/socket)" = 'root 600' ]
[ $((0x$(sed -n 's/^CapBnd:\t//p' "/proc/$(show varve-serve MainPID)/status") >> 21 & 1)) = 0 ]
coproc client {
  exec perl -MIO::Socket::UNIX -e '$| = 1; $s = IO::Socket::UNIX->new("/run/varve-mount/socket"); print while <$s>'
}
read -r directory <&"${client[0]}"
process=${directory%/root/*}
for kind in user mnt net ipc pid_for_children; do
  [ "$(readlink "$process/ns/$kind")" != "$(readlink /proc/self/ns/$kind)" ]
done
for hidden in etc/shadow root/tree srv/varve var/lib/varve run/varve run/systemd/private; do
  [ -e /$hidden ]
  [ ! -e "$process/root/$hidden" ]
done
for read_only in "$process"/root/{.,etc,usr,proc/sys/kernel/core_pattern}; do [ ! -w "$read_only" ]; done
# It ends with its client.
kill $client_PID
await no_helper

# The fix that an error names works.
systemctl stop varve-mount.socket
fix=$(varve snapshot files ext@now /etc 2>&1 | tr -s ' \n' ' ' | grep -o 'systemctl [a-z]* varve-mount.socket' || true)
has systemctl "$fix"
$fix
has hostname "$(varve snapshot files ext@now /etc)"
echo 'the service works'
