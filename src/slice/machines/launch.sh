# Functions (busybox) that run a program as a container would. launch.ts defines `exec_launcher`, which gets the last arguments of launch.c.
#
# The program inherits each variable that its image exports. The prefix `violin_` and `local` keep this script from changing one.
# shellcheck shell=dash
: "${violin_user?}" "${violin_groups?}" "${violin_exports?}" "${violin_is_program?}"

# Sets $violin_path. Without a path, busybox would prefer its own commands to those of the image.
find_program() {
  local folder IFS=: -
  set -f
  violin_path=$1
  case $1 in */*) return ;; esac
  for folder in $PATH; do
    violin_path=${folder:-.}/$1
    [ -f "$violin_path" ] && [ -x "$violin_path" ] && return
  done
  return 1
}

is_number() { case $1 in '' | *[!0-9]*) return 1 ;; esac; }

# Sets $violin_login, $violin_uid, $violin_gid and $violin_home from the first entry of a user. As in Docker, a number needs no entry.
find_user() {
  local name uid gid home rest
  [ ! -e /etc/passwd ] || while IFS=: read -r name rest uid gid rest home rest || [ -n "$name" ]; do
    [ "$name" = "$1" ] || [ "$uid" = "$1" ] || continue
    violin_login=$name violin_uid=$uid violin_gid=$gid violin_home=$home
    return
  done </etc/passwd
  violin_login='' violin_uid=$1 violin_gid=0 violin_home=/
  [ "$1" != root ] || violin_uid=0
  is_number "$violin_uid" || { echo "the machine has no user $1" >&2 && return 1; }
}

# Sets $violin_group to the number of a group.
find_group() {
  local name gid rest
  violin_group=$1
  ! is_number "$1" || return 0
  [ ! -e /etc/group ] || while IFS=: read -r name rest gid rest || [ -n "$name" ]; do
    [ "$name" = "$1" ] && violin_group=$gid && return
  done </etc/group
  echo "the machine has no group $1" >&2
  return 1
}

# Sets $violin_ids for the launcher. A user with a stated group is in no further group of /etc/group.
find_ids() {
  local name gid members rest groups=
  find_user "${violin_user%%:*}" || return
  case $violin_user in
    *:*) find_group "${violin_user#*:}" && violin_gid=$violin_group || return ;;
    *) [ ! -e /etc/group ] || while IFS=: read -r name rest gid members || [ -n "$name" ]; do
      case ,$members, in *,"${violin_login:-:}",*) [ "$gid" = "$violin_gid" ] || groups="$groups $gid" ;; esac
    done </etc/group ;;
  esac
  for name in $violin_groups; do
    find_group "$name" || return
    groups="$groups $violin_group"
  done
  violin_ids="$violin_uid $violin_gid $violin_gid$groups"
}

# Tini warns and reaps nothing unless it adopts orphans, as the first process of a container does. An entry point can start it later.
may_run_tini() { case ${1##*/} in tini*) ;; *) find_program tini ;; esac; }

# Replaces the shell by a program. Without $violin_user, it keeps the ids of the shell.
launch() {
  violin_ids=
  if [ -n "$violin_user" ]; then
    find_ids || exit 126
    case $violin_exports in *USER*) export USER="${violin_login:-$violin_uid}" ;; esac
    # As in runc, the number decides if several users have it.
    case $violin_exports in *HOME*) find_user "$violin_uid" && export HOME="$violin_home" ;; esac
  fi
  violin_adopts=
  [ -z "$violin_is_program" ] || ! may_run_tini "$1" || violin_adopts=1
  find_program "$1" || { echo "${1:-\"\"}: not found" >&2 && exit 127; }
  exec_launcher "$violin_adopts" "$violin_ids" "$violin_path" "$@"
}
