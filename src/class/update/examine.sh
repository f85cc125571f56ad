# Functions (`sh -e`, with busybox) that find out what a student has done with a file of the exercise. Paths are below $root,
# which is empty for a machine's own files.
# shellcheck shell=dash
: "${root?}" "${stamps_folder:?}" "${first_start:?}" "${corrected_suffix:?}"

exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_file() { [ -f "$1" ] && [ ! -L "$1" ]; }
is_folder() { [ -d "$1" ] && [ ! -L "$1" ]; }
# A database with a journal is not whole, and so counts as edited.
is_whole() { is_file "$1" && [ ! -s "$1-wal" ] && [ ! -s "$1-journal" ]; }

has() {
  local file="$1" hash="$2"
  [ "$hash" != - ] && is_whole "$file" && [ "$(sha256sum <"$file")" = "$hash  -" ]
}

# Succeeds for a file of the host or the image. Old kept files can lack an age. Then the files of their image count as
# edited.
is_given() {
  local file="$1"
  [ -z "$root" ] && [ -f "$file" ] || return 1
  ! grep -qsxF "$file" "$stamps_folder"/* || return 0
  [ -e "$first_start" ] && [ ! "$file" -nt "$first_start" ] || return 1
  # shellcheck disable=SC2046 # Splits the six numbers.
  set -- $(stat -c '%d %Y %Z' "$file" "$first_start")
  local device="$1" mtime="$2" ctime="$3" start_device="$4" start_mtime="$5" start_ctime="$6"
  # Each start makes the links of an image again, but in another layer than that of the student.
  [ "$device" = "$start_device" ] || return 0
  # tar, mv and cp -p keep an old mtime, so only the ctime reveals their files.
  [ "$mtime" -le "$start_mtime" ] && [ "$ctime" -le "$start_ctime" ]
}

# examine PATH ASIDE FORMER NEXT takes hashes, or `-` for no file. It sets $path, $aside to a name without work, and $state:
# `none`, `former`, `next`, `edited` or `given`.
# shellcheck disable=SC2034 # The caller reads $state.
examine() {
  local former="$3" next="$4"
  path=$root$1
  aside=$root$2
  if ! exists "$path"; then state=none
  elif has "$path" "$former"; then state=former
  elif has "$path" "$next"; then state=next
  elif [ "$former" = - ] && is_given "$path"; then state=given
  else state=edited
  fi
  while exists "$aside" && ! has "$aside" "$former" && ! has "$aside" "$next"; do
    aside=$aside$corrected_suffix
  done
}
