#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Runs as root in a clone that has resumed from its original's memory, while its links are down.
# Afterwards the host replaces the network cards.
#   new-identity.sh @SECONDS HOST-NAME MACHINE-ID [OLD-MAC/NEW-MAC]...    with random bytes as its input
# The last line of its errors becomes the reason of a failure.
set -eu
PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin:/usr/libexec
date -s "$1" >/dev/null
name=$2 machine_id=$3
shift 3
hook=/etc/varve/after-resume

fail() { echo "$*" >&2; exit 1; }
has() { command -v "$1" >/dev/null; }

# A write to /dev/urandom changes its output only at the next periodic reseed, so this needs the
# ioctls RNDADDENTROPY and RNDRESEEDCRNG.
reseed() {
  if has perl; then
    perl -e 'read(STDIN, $seed, 64) == 64 && open(R, ">/dev/urandom")
      && ioctl(R, 0x40085203, $entropy = pack("iia*", 512, 64, $seed)) && ioctl(R, 0x5207, 0)
      or die "cannot reseed the random generator: $!\n"'
    return
  fi
  python=$(command -v python3 || command -v platform-python) ||
    fail "the guest has neither perl nor python3, which reseed its random generator"
  "$python" -Sc 'import fcntl, struct, sys
device = open("/dev/urandom", "wb")
fcntl.ioctl(device, 0x40085203, struct.pack("ii64s", 512, 64, sys.stdin.buffer.read()))
fcntl.ioctl(device, 0x5207)'
}

set_names() {
  echo "$name" >/proc/sys/kernel/hostname
  echo "$name" >/etc/hostname
  [ ! -f /etc/hosts ] || sed -i "s/^127\.0\.1\.1[[:space:]].*/127.0.1.1 $name/" /etc/hosts
  for file in /etc/machine-id /var/lib/dbus/machine-id; do
    [ ! -f $file ] || echo "$machine_id" >$file
  done
}

replace_host_keys() {
  for key in /etc/ssh/ssh_host_*_key; do
    [ -f "$key" ] || continue
    type=${key#*ssh_host_}
    rm -f "$key" "$key.pub" "$key-cert.pub"
    ssh-keygen -q -N '' -t "${type%_key}" -f "$key"
  done
  [ ! -s /run/sshd.pid ] || xargs kill -HUP </run/sshd.pid
}

# Sets $settings to the files that configure the network. Their names rarely have spaces, except
# NetworkManager's, so they are separated by lines.
find_settings() {
  settings=
  for file in /etc/netplan/*.yaml /etc/systemd/network/*.* /run/systemd/network/*.* \
    /etc/network/interfaces /etc/network/interfaces.d/* /etc/sysconfig/network*/ifcfg-* \
    /etc/NetworkManager/system-connections/* /run/NetworkManager/system-connections/netplan-* \
    /etc/udev/rules.d/*net*.rules /run/udev/rules.d/*netplan*.rules; do
    [ ! -f "$file" ] || settings=$settings$file$newline
  done
}
newline='
'
in_settings() { (IFS=$newline; set -f; grep "$@" /dev/null $settings) || [ $? = 1 ]; }

static_addresses() {
  find_settings
  in_settings -HE "^[[:space:]]*(Address *= *|address[0-9]+=|address[[:space:]]+|IPADDR[0-9_]*=['\"]?)[0-9a-fA-F]" |
    grep -vE "[= '\"]127\." || true
}

# cloud-init and installers tie the settings to a MAC address.
replace_macs() {
  for pair; do
    in_settings -liF "${pair%/*}" | while read -r file; do sed -i "s/$pair/Ig" "$file"; done
  done
}

# A DHCP client must not present the original's identifier, or ask for its address.
forget_leases() {
  rm -f /var/lib/dhcp/dhclient*.leases /var/lib/dhclient/*.lease* /var/lib/wicked/duid.xml \
    /var/lib/wicked/lease-* /var/lib/NetworkManager/*.lease /var/lib/NetworkManager/secret_key \
    /var/lib/dhcpcd/duid /var/lib/dhcpcd/secret /var/lib/dhcpcd/*.lease*
}

# ifupdown configures a new card only if that is marked allow-hotplug.
ifup_when_replaced() {
  for card in $cards; do
    read -r former <"/sys/class/net/$card/ifindex"
    (
      tries=600
      until read -r index <"/sys/class/net/$card/ifindex" && [ "$index" != "$former" ]; do
        [ $((tries -= 1)) -gt 0 ] || exit
        sleep 0.2
      done
      ifup "$card"
    ) </dev/null >/dev/null 2>&1 &
  done
}

reseed
exec </dev/null
set_names
replace_host_keys

cards=
for device in /sys/class/net/*/device; do
  [ -e "$device" ] || continue
  card=${device%/device}
  card=${card##*/}
  if grep -qs "^$card=" /run/network/ifstate /var/run/ifstate; then
    # The card is about to be removed, so a step that fails leaves nothing behind.
    ifdown -f "$card" || true
    cards="$cards $card"
  fi
done
static=$(static_addresses)
find_settings
replace_macs "$@"
forget_leases

if [ -e $hook ]; then
  [ -x $hook ] || fail "$hook is not executable"
  # Not a pipe, which a service that the hook starts would keep open.
  log=/run/varve-after-resume.log
  $hook "$name" >$log 2>&1 || fail "$hook has failed with status $?: $(tail -n 1 $log)"
fi

if [ $# -gt 0 ]; then
  if [ -n "$static" ] && kept=$(static_addresses | grep -m 1 -Fx "$static"); then
    fail "it has a static address ($kept), which $hook must change"
  fi
  for master in /sys/class/net/*/master; do
    [ ! -e "${master%/master}/device" ] || fail "its card ${master%/master} is part of a bridge or bond"
  done
fi

if [ -d /run/systemd/system ]; then
  # These have read the machine ID. A pattern, unlike a name, may match no unit.
  systemctl try-restart 'systemd-networkd.service*' 'NetworkManager.service*' 'dhcpcd.service*' 'wickedd.service*'
  systemctl try-restart --no-block systemd-journald.service
fi
sync
[ $# = 0 ] || ifup_when_replaced
