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
  for key in $({ ls /etc/ssh/ssh_host_*_key || true
    cat /etc/ssh/sshd_config /etc/ssh/sshd_config.d/*.conf | sed -n 's/^[[:space:]]*HostKey[[:space:]]//Ip'
  } 2>/dev/null | sort -u); do
    [ -f "$key" ] || continue
    type=$key
    [ ! -f "$key.pub" ] || read -r type _ <"$key.pub"
    rm -f "$key" "$key.pub" "$key-cert.pub"
    # OpenSSH no longer supports DSA.
    case $type in
      *dss* | *_dsa_*) continue ;;
      *ecdsa*) type=ecdsa ;;
      *rsa*) type=rsa ;;
      *) type=ed25519 ;;
    esac
    ssh-keygen -q -N '' -t $type -f "$key"
  done
  if [ -s /run/sshd.pid ] && read -r pid </run/sshd.pid && grep -qs ^sshd "/proc/$pid/comm"; then
    kill -HUP "$pid"
  fi
}

# search OPTION... PATTERN: runs grep on the files that configure the network.
search() {
  for file in /etc/netplan/*.yaml /etc/systemd/network/*.network /etc/systemd/network/*.link \
    /etc/systemd/network/*.d/*.conf /etc/systemd/networkd.conf /run/systemd/network/*.* \
    /etc/network/*.cfg /etc/network/interfaces /etc/network/interfaces.d/* /etc/network/if-up.d/* \
    /etc/sysconfig/network*/ifcfg-* /etc/dhcpcd.conf /etc/dhcp/dhclient.conf /etc/rc.local \
    /etc/NetworkManager/system-connections/* /run/NetworkManager/system-connections/netplan-* \
    /etc/udev/rules.d/*net*.rules /run/udev/rules.d/*netplan*.rules $included; do
    [ ! -f "$file" ] || set -- "$@" "$file"
  done
  grep "$@" /dev/null || [ $? = 1 ]
}
included=
[ ! -f /etc/network/interfaces ] ||
  included=$(sed -n -e 's#^source  *\([^/]\)#/etc/network/\1#p' -e 's#^source  */#/#p' /etc/network/interfaces)

# Prints the settings that would give a new card an address or a DHCP identifier of the original.
# Some managers drop their addresses with the link, so those in use are not enough.
fixed_settings() {
  keys='Address *=|address[0-9]+=|address[[:space:]]|IPADDR[0-9_]*=|static ip6?_address=|DUIDRawData='
  keys="$keys|clientid |client |dhcp-client-id=[0-9a-f]{2}:|send dhcp-client-identifier "
  found=$(search -Hi -E "^[[:space:]]*($keys)[ '\"]*[0-9a-f]|^([^#]*[^#0-9a-f.:])?($in_use)([^0-9a-f.:]|\$)") ||
    fail "cannot search its network settings"
  printf '%s\n' "$found" | sed "/[= '\"]127\./d"
}

# cloud-init and installers tie the settings to a MAC address.
replace_macs() {
  for pair; do
    search -liF "${pair%/*}" | while read -r file; do sed -i "s/$pair/Ig" "$file"; done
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
  for interface in $configured; do
    index=/sys/class/net/${interface%%[.:]*}/ifindex
    read -r former <"$index"
    (
      tries=600
      until read -r now <"$index" && [ "$now" != "$former" ]; do
        [ $((tries -= 1)) -gt 0 ] || exit
        sleep 0.2
      done
      ifup "$interface"
    ) </dev/null >/dev/null 2>&1 &
  done
}

reseed
exec </dev/null
set_names
replace_host_keys

# The MAC and IP addresses of the cards, as a regular expression.
in_use=no-address
for device in /sys/class/net/*/device; do
  [ -e "$device" ] || continue
  read -r mac <"${device%/device}/address"
  in_use="$in_use|$mac"
done
! has ip || in_use=$in_use$(ip -o address show scope global |
  while read -r _ card _ address _; do
    [ ! -e "/sys/class/net/${card%%.*}/device" ] || printf '|%s' "${address%/*}"
  done)

configured=
for state in /run/network/ifstate /var/run/ifstate; do
  [ -z "$configured" ] && [ -f $state ] || continue
  while IFS== read -r interface _; do
    [ ! -e "/sys/class/net/${interface%%[.:]*}/device" ] || configured="$configured $interface"
  done <$state
done
# A step of ifdown may fail on a link that is down. What counts is that it has released the card.
for interface in $configured; do
  ifdown -f "$interface" || ! grep -qs "^$interface=" /run/network/ifstate /var/run/ifstate ||
    fail "ifdown cannot stop $interface, whose DHCP client has the original's identity"
done

replace_macs "$@"
forget_leases
fixed=$(fixed_settings)

if [ -e $hook ]; then
  [ -x $hook ] || fail "$hook is not executable"
  # Not a pipe, which a service that the hook starts would keep open.
  log=/run/varve-after-resume.log
  $hook "$name" >$log 2>&1 || fail "$hook has failed with status $?: $(tail -n 1 $log)"
fi

if [ $# -gt 0 ]; then
  remaining=$(fixed_settings)
  if [ -n "$fixed" ] && kept=$(printf '%s\n' "$remaining" | grep -m 1 -Fx "$fixed"); then
    fail "it has a static address or DHCP identifier ($kept), which $hook must change"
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
