# A person's first hours with the installed program, typed in order. Nothing else of Varve is in reach.
#   first-hours.sh FOLDER HOURS    one run of upkeep each HOURS, for a week
set -eEuo pipefail
trap 'printf "first hours: line %s failed\n" $LINENO >&2' ERR
export VARVE_HOME=$1/home
mkdir "$1/shop" && cd "$1/shop"

fail() { printf 'first hours: %s\n' "$*" >&2; exit 1; }
same() { qemu-img compare -q "$1" "$(varve disk path "$2")" || fail "$2 does not read like $1"; }

# Runs a command that must be refused, and prints its cure.
cure() {
  if "$@" >/dev/null 2>refusal; then fail "not refused: $*"; fi
  sed -n 's/^  cure: //p' refusal
}

# Images as their makers hand them out: compressed and called .img, raw in a tar, other clusters.
{ head -c 8M /dev/urandom; head -c 8M /dev/zero; head -c 8M /dev/urandom; } >disk.raw
truncate -s 64M disk.raw
qemu-img convert -f raw -O qcow2 -c disk.raw noble-server-cloudimg-amd64.img
qemu-img convert -f raw -O qcow2 -o cluster_size=2M disk.raw Fedora-Cloud.x86_64.qcow2
qemu-img convert -f raw -O qcow2 -o compat=0.10,cluster_size=4K disk.raw alpine-cloud.qcow2
mv disk.raw system.raw
ln system.raw disk.raw && tar -cJf debian-13-generic-amd64.tar.xz disk.raw && rm disk.raw

varve pool create main "$1/srv/varve"
varve disk import main/ubuntu noble-server-cloudimg-amd64.img
varve disk import main/fedora Fedora-Cloud.x86_64.qcow2
varve disk import main/alpine alpine-cloud.qcow2
unpack=$(cure varve disk import main/debian debian-13-generic-amd64.tar.xz)
bash -c "${unpack#*: }"
varve disk import main/debian disk.raw
for disk in ubuntu fedora alpine debian; do same system.raw $disk; done

# Twenty clones, an upgrade that breaks one, and the way back.
varve snapshot create ubuntu@golden
varve clone fast ubuntu@golden web --count 20
varve snapshot create web-007@before-upgrade
varve disk write web-007 0 --pattern 0xff --length 8M
if qemu-img compare -q system.raw "$(varve disk path web-007)"; then fail "nothing was broken"; fi
varve snapshot revert web-007@before-upgrade --keep-as broken --yes
for disk in web-001 web-007 web-020; do same system.raw $disk; done

# A week by the clock, with a copy that follows. The second pool lies on a small file system. The
# short name goes on to mean the disk that was copied.
varve schedule set main/web-007 --keep 6h,7d
varve pool create usb "$1/usb/varve"
varve replica send main/web-007 usb --follow
start=$(date +%s)
for ((hour = 1; hour <= 168; hour += $2)); do
  varve disk write web-007 40M --pattern $((hour % 256)) --length 64K >/dev/null
  faketime "@$((start + hour * 3600))" varve upkeep >upkeep.log || fail "upkeep: $(cat upkeep.log)"
done
taken=$(varve snapshot find -H main/web-007 | grep -c '@auto-')
[ "$taken" -ge $((168 / $2 < 7 ? 168 / $2 : 7)) ] && [ "$taken" -le 13 ] || fail "$taken snapshots are left of a week"
qemu-img compare -q "$(varve disk path web-007)" "$(varve disk path usb/web-007)" || fail "the copy differs"

# The small file system fills up. What the refusal and the guide advise makes room.
varve pool set usb --undelete-for 7d
varve disk import usb/old system.raw
varve disk delete usb/old --yes
rest=$(($(stat -f -c '%a * %S' "$1/usb") - (12 << 20)))
head -c "$rest" /dev/zero >"$1/usb/other-things"
$(cure varve disk import usb/new system.raw | grep -o 'varve pool collect usb --now')
varve disk import usb/new system.raw
same system.raw usb/new
varve disk read usb/web-007 0 1 >/dev/null

varve doctor
