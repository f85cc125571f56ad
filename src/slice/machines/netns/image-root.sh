# The first process of a machine with an image (`sh -e`). Builds the root from the folders in $staging, and changes to it.
# It runs in a jail that has only busybox and the layers of this image, because a link in the image can lead anywhere.
# $lower_folders is empty if `merged` already has a plain copy of the image.
# shellcheck shell=dash
: "${staging:?}" "${lower_folders?}" "${copy_content:?}" "${mounts:?}" "${own_folder:?}"

PATH=/bin
cd "$staging" || exit
# The slice receives the copy of a machine that has moved into `upper`.
echo staged
read -r _

exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_folder() { [ -d "$1" ] && [ ! -L "$1" ]; }

# each_entry TREE FOLDER FUNCTION calls the function with the path of each entry of a folder, without the tree's name.
each_entry() {
  local tree="$1" folder="$2" function="$3" path
  for path in "$tree$folder"/* "$tree$folder"/.[!.]* "$tree$folder"/..?*; do
    if exists "$path"; then "$function" "${path#"$tree"}"; fi
  done
}

# Adds a whiteout for an entry of the image that a whole copy lacks.
hide_deleted() {
  local path="$1"
  case $path in
    /run | /dev | /proc | /sys | "$own_folder") return ;;
    /usr) [ "$copy_content" = whole-root ] || return 0 ;;
  esac
  if ! exists "upper$path"; then
    mknod "upper$path" c 0 0 || [ -z "$lower_folders" ]
  elif is_folder "merged$path" && is_folder "upper$path"; then
    each_entry merged "$path" hide_deleted
  fi
}

# Release 0.6.0 mounted the entries of /usr, so its copies have empty files and folders in their places.
remove_mount_point() {
  local path="$1"
  exists "merged$path" || return 0
  if is_folder "upper$path"; then
    each_entry upper "$path" remove_mount_point
    # A mount point has these attributes. With others, the folder was writable, and the machine may have changed it.
    [ "$(stat -c '%a %u:%g' "upper$path")" != '755 0:0' ] || rmdir --ignore-fail-on-non-empty "upper$path"
  elif [ -f "upper$path" ] && [ ! -L "upper$path" ] && [ ! -s "upper$path" ]; then
    rm "upper$path"
  fi
}

# Makes a change of `upper` in a plain copy.
apply_change() {
  local path="$1"
  if is_folder "upper$path" && is_folder "merged$path" && ! is_opaque "upper$path"; then
    chown "$(stat -c %u:%g "upper$path")" "merged$path"
    chmod "$(stat -c %a "upper$path")" "merged$path"
    each_entry upper "$path" apply_change
  else
    rm -rf "merged$path"
    if [ -L "upper$path" ] || [ ! -c "upper$path" ]; then mv "upper$path" "merged$path"; fi
  fi
}

is_opaque() { getfattr -n user.overlay.opaque "$1" 2>&1 | grep -q '^user'; }

if [ "$copy_content" != changes ]; then
  [ -z "$lower_folders" ] || mount -t overlay -o "userxattr,lowerdir=$lower_folders:work" overlay merged
  each_entry merged '' hide_deleted
  if [ "$copy_content" != whole-root ] && is_folder upper/usr; then
    rmdir upper/usr/.owned upper/usr/.writable 2>/dev/null || :
    each_entry upper /usr remove_mount_point
  fi
  [ -z "$lower_folders" ] || umount merged
fi

if [ -n "$lower_folders" ]; then
  # With xino, all files have the device of the root, as programs such as `du -x` expect.
  mount -t overlay -o "userxattr,xino=on,lowerdir=$lower_folders,upperdir=upper,workdir=work" overlay merged
else
  each_entry upper '' apply_change
  mount -o bind merged merged
fi

# The start, `exec` and `cp` run these programs. A `chmod` of one of the links to them must not lock the owner out.
mount -o bind "merged$own_folder" "merged$own_folder"
mount -o remount,bind,ro "$staging/merged$own_folder"

# /run is in memory, also with `keep:`. An image has the folders there that its servers need.
if exists merged/run/* || exists merged/run/.[!.]* || exists merged/run/..?*; then cp -a merged/run/. /run; fi
for path in $mounts; do
  [ -d "merged$path" ] || mkdir "merged$path"
  mount -o rbind "$path" "merged$path"
done
cd merged || exit
pivot_root . sys
cd / || exit
umount -l /sys
