# SPDX-License-Identifier: Apache-2.0
# Sourced by the runs that clone the guest: a private bridge with DHCP, logins and their checks.

mac() { virsh -q domiflist "$1" | awk '{ print $5 }'; }
lease() { awk -v mac="$(mac "$1")" '$2 == mac { print $1, $3 }' /srv/leases | sort -n | tail -1 | cut -d' ' -f2 | grep .; }

# login USER VM COMMAND
login() {
  local address
  address=$(lease "$2") || return
  ssh -n -F none -i /srv/key -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no \
    -o UserKnownHostsFile=/dev/null -o LogLevel=error -o ConnectTimeout=60 "$1@$address" "$3"
}

# The machine ID in the file, that of systemd, and the host key.
identity='echo $(hostname; cat /etc/machine-id
  busctl call org.freedesktop.systemd1 / org.freedesktop.DBus.Peer GetMachineId | cut -d\" -f2
  cut -d" " -f2 /etc/ssh/ssh_host_ed25519_key.pub)'

unique() {
  local value
  for value; do
    ! grep -qxF "$value" /srv/seen || fail "two VMs have '$value'"
    echo "$value" >>/srv/seen
  done
  echo "$*"
}

# check USER VM
check() {
  local name id running key
  await "the login to $2" login "$1" "$2" true
  read -r name id running key < <(login "$1" "$2" "$identity")
  expect "the host name" "$name" "$2"
  expect "systemd's machine ID in $2" "$running" "$id"
  unique "$name" "$id" "${key:?}" "$(lease "$2")"
}

check_user_data() {
  expect "the file from the user data" "$(login debian "$1" 'cat /etc/greeting')" hello
  unique "$(login debian "$1" 'cat /var/lib/cloud/data/instance-id')"
}

create_network() {
  ip link add br0 type bridge
  ip address add 192.0.2.1/24 dev br0
  ip link set br0 up
  dnsmasq --conf-file=/dev/null --user=root --port=0 --interface=br0 --no-ping \
    --dhcp-range=192.0.2.100,192.0.2.250 --dhcp-leasefile=/srv/leases --log-facility=/var/log/dnsmasq.log
  ssh-keygen -q -t ed25519 -N '' -f key
  : >seen
  # With a byte order mark and CRLF, and without its first line.
  printf '\xef\xbb\xbf' >user-data.yaml
  printf '%s\r\n' 'ssh_genkeytypes: [ed25519]' 'growpart: {mode: "off"}' 'resize_rootfs: false' \
    'write_files:' '- path: /etc/greeting' '  content: |' '    hello' >>user-data.yaml
  printf '%s\n' 'version: 2' 'ethernets:' '  enp1s0:' '    dhcp4: true' '    addresses: ["${address}"]' >network.yaml
}

# boot_template [NETWORK]: defines and adopts the domain on debian.qcow2, and waits for its first boot.
boot_template() {
  local name id key
  qemu-img convert -f raw -O qcow2 "$images/data.raw" data.qcow2
  virt-install -q --name debian --virt-type qemu --memory 512 --vcpus 1 --osinfo debian11 --import --noreboot \
    --boot uefi,firmware.feature0.name=secure-boot,firmware.feature0.enabled=no --tpm none \
    --disk debian.qcow2 --disk data.qcow2 --network "${1:-bridge=br0}" --graphics none --noautoconsole
  varve pool create main /srv/varve
  varve vm adopt debian --pool main
  varve vm start debian
  await "the first boot" guest debian test -e /var/lib/cloud/instance/sem/config_ssh
  read -r name id _ key < <(guest debian "$identity")
  unique "$name" "$id" "${key:?}" shop-1
}
