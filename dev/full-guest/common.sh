# SPDX-License-Identifier: Apache-2.0
# Sourced by a long run: builds what it needs, and runs it again under private-libvirt.
here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
fail() { printf '%s: %s\n' "${0##*/}" "$*" >&2; exit 1; }

if [ "${1:-}" != --inside ]; then
  [[ ${1:-} != -* ]] || { sed -n '3,/^set /s/^# \{0,1\}//p' "$0" >&2; exit 2; }
  images=${1:-${XDG_CACHE_HOME:-$HOME/.cache}/varve/full-guest-$(sha256sum <"$here/build" | cut -c1-12)}
  [ -e "$images/system.raw" ] || "$here/build" "$images"
  if [ -z "${VARVE:-}" ]; then
    VARVE_BUILD_ONLY=yes "$here/../../varve"
    export VARVE=$here/../../varve-dist/target/varve/bin/varve
  fi
  state=$(mktemp -d)
  "$here/private-libvirt" "$state" "$(readlink -f "$0")" --inside "$(readlink -f "$images")" ||
    fail "failed after $SECONDS s; the pools and logs are in $state"
  rm -rf --one-file-system "$state"
  echo "passed in $SECONDS s"
  exit
fi
images=$2
export VARVE_HOME=/var/lib/varve

step() { printf '\n== %s (%s s)\n' "$*" $SECONDS; }
varve() { echo "\$ varve $*" >&2; "$VARVE" "$@" </dev/null; }
guest() { "$here/run" "$@"; }
expect() { [ "$2" = "$3" ] || fail "$1: expected '$3', found '$2'"; }

# await WHAT COMMAND...: waits for up to 15 minutes until the command succeeds.
await() {
  local deadline=$((SECONDS + 900))
  until "${@:2}" >/dev/null 2>&1; do
    [ $SECONDS -lt $deadline ] || fail "timed out waiting for $1"
    sleep 3
  done
}

check_layers() {
  local file
  for file in "$1"/layers/*.qcow2; do qemu-img check -q "$file" || fail "qemu-img check fails for $file"; done
}
