# Functions (`sh -e`, with busybox) that install the topology's files in a machine with `keep:`.
#
# Each file of the topology has a stamp, which is named by its digest and contains its path. A checksum shows whether the user
# has edited the file. The corrections of a class empty the stamps of the files that they handle (class/update/take-over.sh).
# shellcheck shell=dash
: "${stamps:?}" "${first_start:?}" "${edits_folder:?}" "${staging_folder:?}" "${contents_mount:?}"

sums=/var/lib/violin/sums
edits=
[ -d "$stamps" ] && has_run=1 || has_run=
mkdir -p "$stamps" "$sums"
[ -n "$has_run" ] || : >"$first_start"

put_aside() {
  local path="$1"
  [ -e "$path" ] || return 0
  # At the first start, all other files are those of the image.
  if [ -z "$has_run" ] && is_kept "$path"; then rm -rf "$path"; return; fi
  [ -n "$edits" ] || { mkdir -p "$edits_folder"; edits=$(mktemp -d "$edits_folder/XXXXXX"); }
  mkdir -p "$edits$(dirname "$path")"
  mv -f "$path" "$edits$path"
}

# retire PREFIX DIGEST… removes the files whose paths begin with PREFIX, except those with these stamps.
retire() {
  local prefix="$1" stamp path sum
  shift
  local staying=" $* "
  for stamp in "$stamps"/*; do
    case $staying in *" $(basename "$stamp") "*) continue ;; esac
    [ -e "$stamp" ] || continue
    path=$(cat "$stamp") sum=$sums/$(basename "$stamp")
    case $path in "$prefix"*) ;; *) continue ;; esac
    if [ -f "$path" ] && [ -f "$sum" ] && [ "$(md5sum <"$path")" = "$(cat "$sum")" ]; then
      rm "$path"
    else
      put_aside "$path"
    fi
    rm -f "$stamp" "$sum"
  done
}

# write DIGEST PATH [HASH MODE] installs a file. Only a stored file has the last two arguments.
write() {
  local digest="$1" path="$2" hash="$3" mode="$4"
  local draft="$path.$digest"
  mkdir -p "$(dirname "$path")"
  if [ -z "$hash" ]; then
    cp -p "$staging_folder/$digest" "$draft"
  else
    cp "$contents_mount/$hash" "$draft"
    chmod "$mode" "$draft"
  fi
  sync "$draft"
  mv -f "$draft" "$path"
  md5sum <"$path" >"$sums/$digest"
  printf %s "$path" >"$stamps/$digest"
}

# Fails for a path whose place is in memory, as /run is.
is_kept() {
  local path="$1"
  [ -d "$path" ] || { is_kept "$(dirname "$path")"; return; }
  [ "$(stat -L -c %d "$path")" = "$(stat -c %d "$stamps")" ]
}

# Takes the arguments of `write`, and installs each version of a file once. The user has deleted a missing file with a stamp,
# unless its place is in memory.
offer() {
  local digest="$1" path="$2"
  if [ -e "$stamps/$digest" ] && { [ -e "$path" ] || is_kept "$path"; }; then return 0; fi
  put_aside "$path"
  write "$@"
}

# Takes the arguments of `write`, for a file that the machine got before it had `keep:`. So an edit or a deletion stays.
adopt() {
  local digest="$1" path="$2" original="$staging_folder/$1"
  [ -z "$3" ] || original=$contents_mount/$3
  md5sum <"$original" >"$sums/$digest"
  printf %s "$path" >"$stamps/$digest"
  offer "$@"
}
