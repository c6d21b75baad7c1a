# Computes completions for all shells. Runs in bash, and in zsh under sh emulation.
# Names come from images and directories, so they must never pass through echo or eval.

# The home directory, chosen as varve chooses it.
_varve_home() {
  if [ -n "$varve_home" ]; then echo "$varve_home"
  elif [ -n "$VARVE_HOME" ]; then echo "$VARVE_HOME"
  elif [ -w /var/lib/varve ]; then echo /var/lib/varve
  else echo "${XDG_STATE_HOME:-$HOME/.local/state}/varve"; fi
}

# _varve_outdated HOME CACHE: succeeds if the catalog or a pool has changed since its names were cached.
# A pool that hangs counts as unchanged.
_varve_outdated() {
  local what name folder id names
  if [ ! -e "$2" ] || [ "$1/catalog.db" -nt "$2" ] || [ "$1/catalog.db-wal" -nt "$2" ]; then return 0; fi
  while IFS=$(printf "\t") read -r what name folder id; do
    [ "$what" = pool ] && [ -n "$id" ] || continue
    names=$1/books/$id.names
    [ -e "$names" ] && [ "$names" -nt "$2" ] || names=$2
    if timeout -s KILL 1 test "$folder/varve-books" -nt "$names" 2>/dev/null </dev/null; then return 0; fi
  done <"$2"
  return 1
}

# _varve_names KIND START: pools, disks, snapshots or jobs that begin with START. Each command leaves
# the names of the pools that it has read in the home. varve is started only if a server or another
# home has changed a pool since, or if the catalog has changed.
_varve_names() {
  local home cache
  home=$(_varve_home)
  [ -e "$home/catalog.db" ] || return 0
  cache=${XDG_CACHE_HOME:-$HOME/.cache}/varve
  mkdir -p "$cache" 2>/dev/null || return 0
  cache=$cache/pools$(echo "$home" | tr / -)
  if _varve_outdated "$home" "$cache"; then
    "${varve_program:-varve}" --home "$home" completion names >"$cache.$$" 2>/dev/null </dev/null
    mv -f "$cache.$$" "$cache"
  fi
  start=$2 books=$home/books awk -F "\t" -v kind="$1" '
    BEGIN { start = ENVIRON["start"] }
    function offer(name) {
      if (index(name, start) == 1 && !(name in offered)) { offered[name]; print name }
    }
    # Prefix the pool only if the user has typed one.
    function disk_and(pool, disk, rest) {
      if (index(start, "/")) offer(pool "/" disk rest); else offer(disk rest)
    }
    function offer_row(pool, what, disk, snapshot) {
      if (what == "job") { if (kind == "job") offer(substr(disk, 1, 8)) }
      else if (kind == "snapshot" && !index(start, "@")) { if (what == "disk") disk_and(pool, disk, "@") }
      else if (what == "disk") { if (kind ~ /^(disk|state)$/) disk_and(pool, disk, "") }
      else if (kind ~ /^(snapshot|state)$/) disk_and(pool, disk, "@" snapshot)
    }
    $1 != "pool" { offer_row($2, $1, $3, $4); next }
    {
      if (kind == "pool") offer($2)
      else if (kind == "place" || (start != "" && !index(start, "/") && kind != "job")) offer($2 "/")
      if (kind ~ /^(pool|place)$/ || $4 == "") next
      pool = $2
      file = ENVIRON["books"] "/" $4 ".names"
      while ((getline < file) > 0) offer_row(pool, $1, $2, $3)
      close(file)
    }' "$cache" | sort
}

# _varve_values WHAT START: expands WHAT, a kind of name or a comma-separated list.
_varve_values() {
  case $1 in
    file) echo "//files" ;;
    pool | place | disk | snapshot | state | job) _varve_names "$1" "$2" ;;
    vm)
      LC_ALL=C find "$(_varve_home)/vms/" -mindepth 1 -maxdepth 1 ! -name ".*" \
        ! -name "*[[:cntrl:]]*" -printf "%f\n" 2>/dev/null | sort ;;
    ?*) echo "$1" | tr , "\n" ;;
  esac
}

# _varve_option NAME START: the values of an option of the command that was read last.
_varve_option() {
  local rest=" $flags"
  case $rest in *" $1="*) ;; *) return 0 ;; esac
  rest=${rest#* "$1"=}
  _varve_values "${rest%% *}" "$2"
}

# _varve_answers WORD... CURRENT: takes the preceding words and the unquoted start of the current one.
# Prints one unquoted completion for each line; "//files" means file names. Names with C0, DEL, C1 or
# bidirectional control characters are not offered.
_varve_answers() {
  local command verbs flags takes place=0 value varve_home word
  command= varve_home=
  _varve_command ""
  value=
  while [ $# -gt 1 ]; do
    word=$1
    shift
    if [ -n "$value" ]; then
      [ "$value" != --home ] || varve_home=$word
      value=
      continue
    fi
    case $word in
      --home=*) varve_home=${word#--home=} ;;
      -*=*) ;;
      -*) case " $flags " in *" $word="*) value=$word ;; esac ;;
      *)
        case " $verbs " in
          *" $word "*)
            command="$command${command:+ }$word"
            _varve_command "$command" ;;
          *) place=$((place + 1)) ;;
        esac ;;
    esac
  done
  {
    if [ -n "$value" ]; then
      _varve_option "$value" "$1"
    else
      case $1 in
        -*=*) _varve_option "${1%%=*}" "${1#*=}" | sed "s/^/${1%%=*}=/" ;;
        -*) echo "$flags" | tr " " "\n" | sed "s/=.*//" ;;
        *)
          if [ -n "$verbs" ]; then
            echo "$verbs" | tr " " "\n"
          else
            # The last one may be repeated.
            while [ "$place" -gt 0 ] && [ "$takes" != "${takes#* }" ]; do
              takes=${takes#* } place=$((place - 1))
            done
            _varve_values "${takes%% *}" "$1"
          fi ;;
      esac
    fi
  } | start=$1 LC_ALL=C awk '
    /[\001-\037\177]|\302[\200-\237]|\330\234|\342\200[\216\217\250-\256]|\342\201[\246-\251]/ { next }
    substr($0, 1, length(ENVIRON["start"])) == ENVIRON["start"] "" || $0 == "//files"'
}
