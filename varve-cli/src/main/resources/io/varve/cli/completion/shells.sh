
# bash replaces only the text after the last word break, and inserts completions without quoting.
_complete_varve() {
  local line=${COMP_LINE:0:COMP_POINT} words breaks cut answer
  # Without -r, read removes backslash quoting. The dot keeps an empty last word.
  read -a words <<<"$line."
  words[-1]=${words[-1]%.}
  local varve_program=${words[0]}
  breaks=${COMP_WORDBREAKS//[^@=:]/}
  cut=${breaks:+${words[-1]%"${words[-1]##*[$breaks]}"}}
  # An @ breaks the word, but bash counts it as part of the text that it replaces.
  case ${2:-} in @*) cut=${cut%@} ;; esac
  COMPREPLY=()
  while IFS= read -r answer; do
    case $answer in
      //files) compopt -o default 2>/dev/null; continue ;;
      *[@/]) compopt -o nospace 2>/dev/null ;;
    esac
    answer=${answer#"$cut"}
    [ -z "$answer" ] || printf -v answer %q "$answer"
    COMPREPLY+=("$answer")
  done < <(_varve_answers "${words[@]:1}")
}

_varve() {
  local varve_program=${words[1]} answer
  set -- "${(@Q)words[2,CURRENT]}"
  local -a answers open
  while IFS= read -r answer; do
    case $answer in
      //files) _files ;;
      *[@/]) open+=("$answer") ;;
      *) answers+=("$answer") ;;
    esac
  done < <(emulate sh -c '_varve_answers "$@"')
  compadd -a answers
  compadd -S '' -a open
}

if [ -z "${ZSH_VERSION:-}" ]; then complete -F _complete_varve varve
elif [ "${funcstack[1]:-}" = _varve ]; then _varve "$@"
else
  (( $+functions[compdef] )) || { autoload -Uz compinit && compinit; }
  compdef _varve varve
fi
