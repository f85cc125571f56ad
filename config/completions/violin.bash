# bash completion for violin: source it, or put it into /usr/share/bash-completion/completions/violin
_violin() {
  local cur=$2 line=${COMP_LINE:0:COMP_POINT} words
  # COMP_WORDS is also split at ':', which is part of the name of a vNIC. Readline replaces only the text after it.
  read -ra words <<<"$line"
  [[ $line != *[[:space:]] ]] || words+=('')
  local before=${words[-1]%"$cur"}
  mapfile -t COMPREPLY < <("$1" __complete "${words[@]:1}" 2>/dev/null)
  COMPREPLY=("${COMPREPLY[@]#"$before"}")
  [ ${#COMPREPLY[@]} -gt 0 ] || mapfile -t COMPREPLY < <(compgen -f -- "$cur")
}
complete -o filenames -o nosort -F _violin violin
