/** The shell functions (`sh -e`, with busybox) of a correction. Paths are below `$root`, which is empty for a machine's own files. */
import { correctedSuffix } from '#core/class/corrected-files.ts'
import { firstStartPath, stampsFolder } from '#core/files/kept-files.ts'
import { frrPath } from '#core/routing/config-paths.ts'

export const formerFrrPath: string = `${frrPath}.before-update`

/**
 * `examine PATH ASIDE FORMER NEXT` takes hashes, or `-` for no file. It sets `$aside` to a name without work, and `$state`:
 * `none`, `former`, `next`, `edited`, or `given` for a file of the host or the image. A database with a journal is edited.
 * Machines of release 0.3.0 have no age, so the files of their image count as edited.
 */
export const examineFunctions: string = String.raw`exists() { [ -e "$1" ] || [ -L "$1" ]; }
is_file() { [ -f "$1" ] && [ ! -L "$1" ]; }
is_folder() { [ -d "$1" ] && [ ! -L "$1" ]; }
is_whole() { is_file "$1" && [ ! -s "$1-wal" ] && [ ! -s "$1-journal" ]; }
has() { [ $2 != - ] && is_whole "$1" && [ "$(sha256sum <"$1")" = "$2  -" ]; }
is_given() {
  [ -z "$root" ] && [ -f "$1" ] || return 1
  ! grep -qsxF "$1" ${stampsFolder}/* || return 0
  [ -e ${firstStartPath} ] && [ ! "$1" -nt ${firstStartPath} ] || return 1
  # Each start makes the links of an image again, but in another layer than that of the student.
  set -- $(stat -c '%d %Y %Z' "$1" ${firstStartPath})
  [ $1 = $4 ] || return 0
  # tar, mv and cp -p keep an old mtime, so only the ctime reveals their files.
  [ $2 -le $5 ] && [ $3 -le $6 ]
}
examine() {
  path=$root$1 aside=$root$2
  if ! exists "$path"; then state=none
  elif has "$path" $3; then state=former
  elif has "$path" $4; then state=next
  elif [ $3 = - ] && is_given "$path"; then state=given
  else state=edited
  fi
  while exists "$aside" && ! has "$aside" $3 && ! has "$aside" $4; do aside=$aside${correctedSuffix}; done
}`

/**
 * `take_over PATH [STAMP]` keeps the host from removing a file, and from writing the version with that stamp. The former
 * stamp only loses its path, so the machine can still start with the former topology.
 */
export const takeOverFunction: string = String.raw`take_over() {
  for stamp in $(grep -lsxF "$1" ${stampsFolder}/*); do [ $stamp = ${stampsFolder}/$2 ] || : >$stamp; done
  [ -z "$2" ] || : >>${stampsFolder}/$2
}`

/**
 * `correct PATH ASIDE FORMER NEXT FORMER_MODE NEXT_MODE [STAMP]` can be repeated after an interruption. A file keeps its
 * owner, and the bits of its mode that the correction does not change. Only FRR itself can merge two of its configurations,
 * so it gets the corrected one, and later the student's lines.
 */
export const correctFunctions: string = String.raw`${examineFunctions}
${takeOverFunction}
umask 022
copy_owner() { [ $(stat -c %u:%g "$1") = $(stat -c %u:%g "$2") ] || chown $(stat -c %u:%g "$1") "$2"; }
merged_mode() { printf %o $((0$(stat -c %a "$1") & ~(0$2 ^ 0$3) | 0$3 & (0$2 ^ 0$3))); }
put() {
  folder=$(dirname "$1") content=$contents/$2
  [ -e "$content" ] || content=$(dirname "$0")/$2
  draft=$folder/.violin-draft
  mkdir -p "$folder"
  rm -f "$draft"
  cp "$content" "$draft"
  sync "$draft"
  [ ! -e "$1" ] || copy_owner "$1" "$draft"
  chmod $3 "$draft"
  mv -f "$draft" "$1"
}
correct() {
  if [ $3 = - ] && is_folder "$root$1" && [ -z "$(find "$root$1" ! -type d)" ]; then rm -r "$root$1"; fi
  examine "$@"
  [ $state != given ] || return 0
  [ -n "$root" ] || take_over "$1" $7
  if [ $3 = $4 ] && [ $state != none ]; then
    ! is_file "$path" || chmod $(merged_mode "$path" $5 $6) "$path"
    return
  fi
  # An earlier update has put the former version there.
  ! has "$aside" $3 || rm -f "$aside"
  case $state:$4:$path in
    former:-:*) rm -f "$path" ;;
    none:-:* | edited:-:*) ;;
    none:*) put "$path" $4 $6 ;;
    former:*) put "$path" $4 $(merged_mode "$path" $5 $6) ;;
    next:*) chmod $(merged_mode "$path" $5 $6) "$path" ;;
    edited:$4:${frrPath}) mv -f "$path" ${formerFrrPath}; put "$path" $4 $6 ;;
    *) put "$aside" $4 $6 ;;
  esac
}`

/**
 * These add the tree in `$archive` to a shared folder. `unpack` makes that tree the `$root`. `choose PATH HASH MODE` drops the
 * unedited version of a file of the exercise; `$deletes` says whether a missing one counts as an edit. `join NAME` moves all
 * other entries, and leaves in the folder NAME those whose place is taken. A journal stays with its database.
 */
export const joinFunctions: string = String.raw`unpack() {
  target=$root scratch=$root/.violin-join root=$root/.violin-join/tree
  rm -rf "$scratch"
  mkdir -p "$root"
  tar --numeric-owner -xf "$archive" -C "$root"
  usual_owner=$(stat -c %u:%g "$scratch")
}
is_usual() { [ "$(stat -c '%a %u:%g' "$1")" = "$2 $usual_owner" ]; }
choose() {
  if has "$root$1" $2; then
    if has "$target$1" $2 && is_usual "$target$1" $3; then mv -f "$root$1" "$target$1"; else rm -f "$root$1"; fi
  elif has "$target$1" $2; then
    if exists "$root$1" || { $deletes && is_usual "$target$1" $3; }; then rm -f "$target$1"; fi
  fi
}
is_equal() {
  if [ -L "$1" ]; then [ "$(readlink "$1")" = "$(readlink "$2")" ]; else is_whole "$1" && is_whole "$2" && cmp -s "$1" "$2"; fi
}
move_entries() {
  local from to
  for from in "$1"/* "$1"/.[!.]* "$1"/..?*; do
    exists "$from" || continue
    to=$2/${'$'}{from##*/}
    case $from in *-wal | *-shm | *-journal) ! is_file "${'$'}{from%-*}" || continue ;; esac
    if ! exists "$to"; then mv "$from" "$to"
    elif is_folder "$from" && is_folder "$to"; then move_entries "$from" "$to" 755
    elif is_equal "$from" "$to"; then rm -f "$from"
    fi
  done
  if is_usual "$2" $3; then copy_owner "$1" "$2"; chmod $(stat -c %a "$1") "$2"; fi
  rmdir "$1" 2>/dev/null || :
}
join() {
  rm -f "$root"/.violin-corrected "$root"/.violin-lock-*
  $deletes || chmod 777 "$root"
  move_entries "$root" "$target" 777
  rest=$target/$1
  while exists "$rest"; do rest=$rest${correctedSuffix}; done
  [ ! -e "$root" ] || mv "$root" "$rest"
  rmdir "$scratch"
}`
