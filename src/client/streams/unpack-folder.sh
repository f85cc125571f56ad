# Adds the tar archive on standard input to a folder. It unpacks into a temporary folder and then renames, so that a full disk
# or an interruption changes no file.
# shellcheck shell=dash
destination=$1
source_name=$2
temporary_name=$3

[ -d "$destination" ] && destination=$destination/$source_name
case $destination in /*) ;; *) destination=./$destination ;; esac
if [ -d "$destination" ]; then
  temporary=$destination/$temporary_name
elif [ -e "$destination" ]; then
  echo "$destination is not a folder" >&2
  exit 1
else
  temporary=$(dirname "$destination")/$temporary_name
fi
trap 'rm -rf "$temporary"' EXIT
trap 'exit 1' HUP PIPE

merge() {
  local from="$1" to="$2" path
  if [ -L "$from" ] && [ -L "$to" ]; then rm -f "$to"; fi
  if [ ! -d "$to" ]; then mv -f "$from" "$to"; return; fi
  if [ -L "$from" ] || [ ! -d "$from" ]; then echo "$to is a folder" >&2; return 1; fi
  for path in "$from"/* "$from"/.[!.]* "$from"/..?*; do
    if [ -e "$path" ] || [ -L "$path" ]; then merge "$path" "$to/${path##*/}" || return; fi
  done
  chmod "$(stat -c %a "$from")" "$to" || :
}

mkdir -p "$temporary" && tar -C "$temporary" -xf - && merge "$temporary" "${destination%/}" || exit
# The sync of a virtual machine after each command reports no errors, and not every one has it.
[ ! -e /violin/keep ] || sync -f "$destination"
