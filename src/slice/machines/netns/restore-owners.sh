# Restores the owners and modes of a container image's files. Sets $unowned to the first path that did not get its owner.
# accounts.ts defines `give_to_root`.
# shellcheck shell=dash
: "${tools:?}" "${attributes_file:?}" "${machine_ids:?}" "${max_copies:?}" "${max_copies_mib:?}"

store=/usr/.owned
copies=0

# The files of /usr belong to the host, so a read-only copy is mounted over each one that belongs to a user, or that others
# must not read.
copy() {
  local original="$1"
  [ $copies != 0 ] || { "$tools/mkdir" $store && "$tools/mount" -t tmpfs -o "size=${max_copies_mib}m,mode=700" owned $store; }
  [ $((copies += 1)) -le "$max_copies" ] || return
  "$tools/cp" -a "$original" "$store/$copies" && give_to_root "$store/$copies" &&
    "$tools/mount" -o bind "$store/$copies" "$original" && return
  "$tools/rm" -rf "$store/$copies"
  return 1
}

# The image's file of attributes calls `own USER:GROUP MODE PATH…`. Root stands in for ids that the machine lacks.
own() {
  local user="${1%:*}" group="${1#*:}" mode="$2" path
  local owner="$((user < machine_ids ? user : 0)):$((group < machine_ids ? group : 0))"
  shift 2
  "$tools/chown" "$owner" "$@" || case $owner/$mode in
    0:*/*[4-7]) ;;
    *)
      for path; do
        [ -z "$unowned" ] || break
        "$tools/chown" "$owner" "$path" || { copy "$path" && "$tools/chown" "$owner" "$path"; } || unowned=$path
      done
      ;;
  esac
  "$tools/chmod" "$mode" "$@"
}

# shellcheck source=/dev/null # images/container/attributes.ts generates this file.
cd / && [ -e "$attributes_file" ] && . "./$attributes_file"
[ "$copies" = 0 ] || "$tools/mount" -o remount,ro owned $store
