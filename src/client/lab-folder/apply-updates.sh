# Reads updates of the working directory, and prints the number of each one that it made. With an argument, a new entry gets
# the owner of its folder.
# shellcheck shell=dash
: "${own_prefix:?}" "${stamp_format:?}" "${unmapped_owner:?}"
sets_owners=$1

draft=${own_prefix}new$$
trap 'rm -f "$draft"' EXIT

# A file that changed since the list stays.
is_unchanged() {
  if [ -z "$stamp" ]; then [ ! -e "$path" ]; else [ "$(stat -c "$stamp_format" "$path")" = "$stamp" ]; fi
}

# Gives a new entry the owner of another one, or else that of the other one's folder.
copy_owner() {
  local entry="$1" model="$2" owner
  [ -n "$sets_owners" ] || return 0
  owner=$(stat -c %u:%g "$model" || stat -c %u:%g "${model%/*}") && chmod go-w "$entry" &&
    { chown "$owner" "$entry" || [ "$owner" = "$unmapped_owner" ]; }
}

# A replaced file keeps its owner and its mode, apart from the permission to execute.
set_draft_attributes() {
  [ -f "$path" ] || { chmod "$mode" "$draft" && copy_owner "$draft" "$path"; return; }
  # shellcheck disable=SC2046 # Splits the two fields.
  set -- $(stat -c '%u:%g 0%a' "$path")
  local owner="$1" former_mode="$2"
  # shellcheck disable=SC2004 # If the file has vanished, the empty text ends the script.
  local bits=$(($former_mode & 0777))
  [ $(((bits ^ 0$mode) & 0100)) = 0 ] || bits=$((0$mode & 0100 ? bits | 0100 | (bits & 044) >> 2 : bits & 0666))
  { chown "$owner" "$draft" || [ -z "$sets_owners" ] || [ "$owner" = "$unmapped_owner" ]; } &&
    chmod "$(printf %o "$bits")" "$draft"
}

write_folder() {
  [ -d "$path" ] || { is_unchanged && rm -f "$path" && mkdir -p "$path" && copy_owner "$path" "${path%/*}"; }
}

remove_entry() {
  if [ -d "$path" ]; then rmdir "$path"; else is_unchanged && rm "$path"; fi
}

write_file() {
  # After an incomplete content, the rest of the input has no meaning.
  dd of="$draft" bs=65536 count="$size" iflag=count_bytes,fullblock && [ "$(stat -c %s "$draft")" = "$size" ] || exit
  { [ -d "${path%/*}" ] || mkdir -p "${path%/*}"; } && set_draft_attributes &&
    if [ -d "$path" ]; then rmdir "$path"; else is_unchanged; fi && mv -f "$draft" "$path"
}

number=0
while read -r kind mode size stamp && IFS= read -r path; do
  case $kind in
    folder) write_folder ;;
    none) remove_entry ;;
    file) write_file ;;
  esac && echo "$number"
  number=$((number + 1))
done
# A frozen virtual machine may end without a shutdown, so it writes its disk at once.
[ ! -e /violin/env ] || sync
