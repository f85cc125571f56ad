# Functions (`sh -e`, with busybox) that add the tree in $archive to the shared folder $root. They follow correct.sh. $deletes
# is `true` if a file that is missing in the tree counts as an edit.
# shellcheck shell=dash
: "${archive:?}" "${corrected_suffix:?}"

# Makes the tree the $root, and the shared folder the $target.
unpack() {
  target=$root
  scratch=$target/.violin-join
  root=$scratch/tree
  rm -rf "$scratch"
  mkdir -p "$root"
  tar --numeric-owner -xf "$archive" -C "$root"
  usual_owner=$(stat -c %u:%g "$scratch")
}

is_usual() {
  local entry="$1" usual_mode="$2"
  [ "$(stat -c '%a %u:%g' "$entry")" = "$usual_mode $usual_owner" ]
}

# choose PATH HASH MODE drops the unedited version of a file of the exercise.
choose() {
  local carried="$root$1" present="$target$1" hash="$2" mode="$3"
  if has "$carried" "$hash"; then
    if has "$present" "$hash" && is_usual "$present" "$mode"; then
      mv -f "$carried" "$present"
    else
      rm -f "$carried"
    fi
  elif has "$present" "$hash"; then
    if exists "$carried" || { "${deletes:?}" && is_usual "$present" "$mode"; }; then rm -f "$present"; fi
  fi
}

is_equal() {
  local one="$1" other="$2"
  if [ -L "$one" ]; then
    [ "$(readlink "$one")" = "$(readlink "$other")" ]
  else
    is_whole "$one" && is_whole "$other" && cmp -s "$one" "$other"
  fi
}

move_entries() {
  local from_folder="$1" to_folder="$2" usual_mode="$3" from to
  for from in "$from_folder"/* "$from_folder"/.[!.]* "$from_folder"/..?*; do
    exists "$from" || continue
    to=$to_folder/${from##*/}
    # A journal stays with its database.
    case $from in *-wal | *-shm | *-journal) ! is_file "${from%-*}" || continue ;; esac
    if ! exists "$to"; then mv "$from" "$to"
    elif is_folder "$from" && is_folder "$to"; then move_entries "$from" "$to" 755
    elif is_equal "$from" "$to"; then rm -f "$from"
    fi
  done
  if is_usual "$to_folder" "$usual_mode"; then
    copy_owner "$from_folder" "$to_folder"
    chmod "$(stat -c %a "$from_folder")" "$to_folder"
  fi
  rmdir "$from_folder" 2>/dev/null || :
}

# join NAME moves all other entries, and leaves in the folder NAME those whose place is taken.
join() {
  local rest="$target/$1"
  rm -f "$root"/.violin-corrected "$root"/.violin-lock-*
  "${deletes:?}" || chmod 777 "$root"
  move_entries "$root" "$target" 777
  while exists "$rest"; do rest=$rest$corrected_suffix; done
  [ ! -e "$root" ] || mv "$root" "$rest"
  rmdir "$scratch"
}
