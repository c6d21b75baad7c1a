# SPDX-License-Identifier: Apache-2.0
# The NFS store of dev/hosts/three-hosts. A namespace has no NFS client of its own, so each host and the
# store run Debian's User-mode Linux kernel inside their namespaces, with this machine's files as their
# root. Java runs there about ten times faster than under QEMU's TCG.

# The packages are unpacked into the user's cache. Installing them would start an NFS server.
tools=${XDG_CACHE_HOME:-$HOME/.cache}/varve/nfs-kernel
lease=${NFS_LEASE:-15}

unpack_kernel() {
  local package
  rm -rf "$tools.new"
  mkdir -p "$tools.new"/{packages/partial,usr/{bin,sbin,lib}}
  ln -s usr/bin usr/sbin usr/lib "$tools.new/"
  apt-get install --download-only --reinstall -y -q --no-install-recommends \
    -o Dir::Cache::archives="$tools.new/packages" -o Debug::NoLocking=true \
    user-mode-linux nfs-kernel-server nfs-common kmod
  for package in "$tools.new"/packages/*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$tools.new"
  done
  rm -r "$tools.new/packages"
  ln -s uml/modules "$tools.new/usr/lib/modules"
  mv "$tools.new" "$tools"
}

# Commands reach a kernel by ssh, over a second link that no fault cuts.
kernel_ssh() {
  local host=$1
  shift
  enter "$host" ssh -F none -i "$bed/key" -o IdentitiesOnly=yes -o BatchMode=yes -o LogLevel=ERROR \
    -o UserKnownHostsFile="$bed/known_hosts" -o ControlPath=/run/kernel-ssh root@10.99.1.2 "$@"
}

run_in_kernel() {
  local host=$1 line
  shift
  printf -v line '%q ' env VARVE_HOME="$bed/$host/home" PATH="$PATH:$tools/usr/sbin" "$@"
  kernel_ssh "$host" "cd $(printf %q "$PWD") && exec $line"
}

write_init() {
  local address=$network.$(($1 == 0 ? 10 : $1)) name=h$1
  [ "$1" != 0 ] || name=store
  cat >"$bed/$1/init" <<INIT
#!/bin/bash -eu
export PATH=/usr/sbin:/usr/bin
mount -t proc proc /proc
mount -t sysfs sysfs /sys
ln -s /proc/self/fd /dev/fd
for n in in:0 out:1 err:2; do ln -s /proc/self/fd/\${n#*:} /dev/std\${n%:*}; done
mkdir -p /dev/{shm,pts}
mount -t devpts devpts /dev/pts
for empty in /run /mnt /dev/shm; do mount -t tmpfs tmpfs \$empty; done
mkdir /run/sshd /run/lock /mnt/pool
# The shell of every command would read this file.
[ ! -e ~root/.bashrc ] || mount --bind /dev/null ~root/.bashrc
echo $name >/proc/sys/kernel/hostname
$tools/usr/sbin/modprobe -d $tools -a nfsv4 nfsv3 nfsd
ip link set lo up
ip link set vec0 address 02:00:00:00:01:0$1 up
ip address add $address/24 dev vec0
ip link set vec1 up
ip address add 10.99.1.2/24 dev vec1
/usr/sbin/sshd -f /dev/null -h $bed/key -o AuthorizedKeysFile=$bed/key.pub -o StrictModes=no \\
  -o MaxSessions=100 -E $bed/$1/sshd.log
echo ready
sleep infinity &
wait
INIT
  chmod +x "$bed/$1/init"
}

# boot_kernel HOST [OPTION...]: the kernel takes over the address of the host's namespace.
boot_kernel() {
  local host=$1 dir=$bed/$1 last=$(($(nproc) - 1))
  shift
  # Each system call is a round trip between two processes. On one CPU and with real-time priority,
  # other load does not delay it. CPU 0 stays free for that load.
  local scheduling=(taskset --cpu-list $((last - host % (last > 0 ? last : 1))) chrt --rr 1)
  enter "$host" bash -ec '
    [ ! -e /proc/sys/net/ipv4/conf/control ] || exit 0
    for tap in control port0; do ip tuntap add $tap mode tap; ip link set $tap up; done
    ip address add 10.99.1.1/24 dev control
    if [ "$0" = 0 ]; then
      ip address flush dev switch
    else
      ip address flush dev eth0
      ip link add switch up type bridge
      ip link set eth0 master switch
    fi
    ip link set port0 master switch' "$host"
  write_init "$host"
  : >"$dir/kernel.log"
  # Without gro, an interface cannot receive the large frames that the others send. Without a
  # periodic tick, an idle kernel can lose its timer and spin, which starves the others.
  enter "$host" setsid --fork sh -c 'echo $$ >"$0"; exec "$@"' "$dir/kernel.pid" \
    env TMPDIR=/dev/shm "${scheduling[@]}" \
    "$tools/usr/bin/linux.uml" mem=2G rootfstype=hostfs rw init="$dir/init" \
    uml_dir=/run con=null con0=null,fd:1 ssl=null security=none nohz=off highres=off \
    vec0:transport=tap,ifname=port0,gro=1 vec1:transport=tap,ifname=control,gro=1 "$@" \
    </dev/null >>"$dir/kernel.log" 2>&1
  retry grep -qE '^ready|Kernel panic' "$dir/kernel.log"
  grep -q '^ready' "$dir/kernel.log" || { tail -40 "$dir/kernel.log" >&2; return 1; }
  enter "$host" sh -c 'rm -f /run/kernel-ssh; ip neighbour flush dev control'
  # sshd detaches before it listens.
  retry kernel_ssh "$host" true </dev/null
  kernel_ssh "$host" -o ControlMaster=yes -f -N </dev/null >>"$dir/kernel.log" 2>&1
}

# The kernel's process group contains its tracees and I/O threads, which must not see other signals.
signal_kernel() {
  local target
  target=$(<"$bed/$1/kernel.pid")
  [ "$2" != KILL ] || target=-$target
  enter "$1" bash -c 'kill -s "$0" -- "$1"' "$2" "$target"
}

with_libraries=(env LD_LIBRARY_PATH="$tools/usr/lib/$(uname -m)-linux-gnu")

# The server's list of clients is on its disk, so that they can reclaim their locks after a restart.
boot_server() {
  boot_kernel 0 ubda="$bed/export.raw"
  run 0 "${with_libraries[@]}" bash -ec '
    mount /dev/ubda /mnt
    mkdir -p /mnt/{pool,squashed,state/{nfs/rpc_pipefs,nfs/nfsdcld}}
    chmod 777 /mnt/squashed
    for export in /mnt/{pool,squashed}; do mount --bind $export $export; done
    mount --bind /mnt/state /var/lib
    mount -t rpc_pipefs pipefs /var/lib/nfs/rpc_pipefs
    mount -t nfsd nfsd /proc/fs/nfsd
    : >/var/lib/nfs/etab
    exportfs -i -o rw,no_subtree_check,no_root_squash,fsid=1 "$0.0/24:/mnt/pool"
    exportfs -i -o rw,no_subtree_check,root_squash,fsid=2 "$0.0/24:/mnt/squashed"
    exportfs -i -o ro,no_subtree_check,fsid=0 "$0.0/24:/mnt"
    nfsdcld
    rpc.mountd -N 3
    rpc.nfsd -N 3 -L "$1" -G "$1"' $network "$lease" </dev/null
}

start_nfs() {
  [ -d "$tools" ] || unpack_kernel
  ssh-keygen -q -t ed25519 -N '' -C three-hosts -f "$bed/key"
  echo "10.99.1.2 $(<"$bed/key.pub")" >"$bed/known_hosts"
  mke2fs -q -t ext4 -m 0 "$bed/export.raw" 1G
  boot_server
}

# mount_export HOST EXPORT DIRECTORY OPTIONS
mount_export() {
  run "$1" "${with_libraries[@]}" sh -ec 'mkdir -p "$1"; mount.nfs4 "store:$0" "$1" -o "$2"' "${@:2}" </dev/null
}

mount_nfs() {
  [ -e "$bed/$1/kernel.pid" ] || boot_kernel "$1"
  mount_export "$1" /pool /mnt/pool hard,actimeo=0,lookupcache=none
}

# Returns when the server has dropped the host's state, as it does at a conflict after the lease.
evict_nfs() {
  run 0 bash -ec 'for info in $(grep -l "address: \"$0:" /proc/fs/nfsd/clients/*/info); do
    echo expire >"${info%info}ctl"; done' "$network.$1"
}
