# Adds the files of the folder $copy_folder to the root, and deletes that folder (`sh -e`, with busybox).
# shellcheck shell=dash
: "${copy_folder:?}" "${has_only_changes:?}"

is_folder() { [ -d "$1" ] && [ ! -L "$1" ]; }

# Removes the entry of the root that a changed file replaces. A folder is set aside, because it can contain a mount.
make_way() {
  local path="$1"
  [ -e "$path" ] || [ -L "$path" ] || return 0
  if is_folder "/$path"; then is_folder "$path" || mv "/$path" "/$path.replaced"; else rm -f "/$path"; fi
}

# Gives a folder of the root the owner and mode of a changed one. A folder with the time 0 only leads to changed files.
copy_attributes() {
  local path="$1"
  [ "$(stat -c %Y "$path")" != 0 ] || return 0
  chown "$(stat -c %u:%g "$path")" "/$path" || :
  chmod "$(stat -c %a "$path")" "/$path"
}

# A file without data replaces nothing: it stands for a mount point, or for a file of its image.
merge() {
  local folder="$1" path
  for path in "$folder"/* "$folder"/.[!.]* "$folder"/..?*; do
    [ "$has_only_changes" = false ] || make_way "$path" || :
    if [ -L "$path" ]; then [ -e "/$path" ] || mv "$path" "/$path" || :
    elif [ ! -d "$path" ] && [ ! -f "$path" ]; then continue
    elif [ ! -e "/$path" ] && [ ! -L "/$path" ]; then mv "$path" "/$path"
    elif [ -d "$path" ]; then
      [ "$has_only_changes" = false ] || copy_attributes "$path" || :
      merge "$path"
    elif [ "$(stat -c %b "$path")" != 0 ]; then mv -f "$path" "/$path"
    fi
  done
}

cd "$copy_folder" || exit
find . -type c -exec rm {} +
merge .
cd /
rm -rf "$copy_folder"
