# SPDX-License-Identifier: Apache-2.0
# Ends a libvirt backup job if its reader dies, its scratch space runs low or the host shuts down.
# See BackupWatchdog.
# systemd signals the whole unit when its main process has died.
trap '' HUP INT TERM PIPE
export LC_ALL=C
uri=$1 domain=$2 run_folder=$3 job=$4 floor=$5 shared=$6
shift 6
# Each is LARGEST-SIZE:WINDOW:PATH. All are in one directory.
scratch=("$@")
files=("${scratch[@]#*:*:}")

call() { timeout -s KILL 60 virsh -q -c "$uri" "$1" "$domain" "${@:2}" </dev/null 2>&1; }

# The bytes that the scratch files of all jobs take on this file system.
allocated() {
  local blocks sum=0
  for blocks in $(stat -L -c %b "$run_folder"/../domain-*/"$link"*); do ((sum += blocks * 512)); done
  echo $sum
}

# Allocates a window beyond the end of each file. Without fallocate, that much must stay free.
# Unless a file has grown, a pass starts two processes for any number of files.
reserve() {
  local n each largest window wanted missing stats free taken= error
  stats=($(stat -c '%s %b' "${files[@]}")) || return
  free=$(stat -f -c '%a * %S' "${files[0]}") || return
  for n in "${!files[@]}"; do
    largest=${scratch[n]%%:*} each=${scratch[n]#*:}
    window=${each%%:*}
    wanted=$((stats[2 * n] + window < largest ? stats[2 * n] + window : largest))
    missing=$((wanted - stats[2 * n + 1] * 512))
    ((free - (missing > 0 ? missing : 0) >= floor)) || return
    ((missing > 0)) || continue
    # Half of the space stays free for thin images. Only a job that grows has to end.
    [ -z "$shared" ] || ((free - missing >= ${taken:=$(allocated)} + missing)) || return
    # A quota can refuse what the file system has free.
    if error=$(fallocate --keep-size --length "$wanted" "${files[n]}" 2>&1); then
      ((free -= missing, taken += missing))
    else
      [[ $error == *supported* ]] || return
    fi
  done
  return 0
}

# libvirt cannot save a guest during its job, and gives up after 30 seconds.
is_stopping() {
  command -v systemctl >/dev/null && [ "$(timeout -s KILL 1 systemctl is-system-running </dev/null)" = stopping ]
}

command -v virsh >/dev/null || exit
link=varve-scratch-$(stat -c %d "${files[0]}")-
trap 'rm -f "$run_folder/$link$job"*' EXIT
for n in "${!files[@]}"; do ln -sT "${files[n]}" "$run_folder/$link$job$n"; done
! is_stopping || { echo shutdown; exit; }
reserve || { echo full; exit; }
echo ready

frozen= begun= line= polls=0
while :; do
  read -r -t 0.2 part
  status=$?
  # A timeout may split a line.
  line+=$part
  if ((status > 128)); then
    reserve || { echo full; break; }
    ((++polls % 10)) || ! is_stopping || { echo shutdown; break; }
  elif ((status != 0)); then
    break
  else
    case $line in
      *done) exit ;;
      *freezing) frozen=yes ;;
      *thawed) frozen= ;;
      *begun) begun=yes ;;
    esac
    line=
  fi
done

# A request that libvirt has not started yet fails without its files.
[ "$begun" ] || rm -f "${files[@]}"
[ -z "$frozen" ] || { call domfsthaw >/dev/null && frozen=; }

# libvirt deletes this folder when QEMU exits. Its daemon may be down until then.
while [ -d "$run_folder" ]; do
  if xml=$(call backup-dumpxml); then
    [[ $xml == *"$job"* ]] || break
    call domjobabort >/dev/null
  elif info=$(call domjobinfo); then
    [[ $info == *Backup* ]] || break
  elif [[ $(call domstate) == "shut off"* ]]; then
    break
  else
    reserve
    sleep 0.5
  fi
  sleep 0.1
done

[ -z "$frozen" ] || call domfsthaw >/dev/null
rm -f "${files[@]}"
