# Sourced by scripts whose programs create user namespaces. docs/install.md describes the AppArmor profile `violin`.
# shellcheck shell=sh

# Succeeds if AppArmor restricts user namespaces, as on Ubuntu.
restricts_userns() {
  userns_setting=
  { read -r userns_setting </proc/sys/kernel/apparmor_restrict_unprivileged_userns; } 2>/dev/null || true
  [ "$userns_setting" = 1 ] || [ -e /etc/apparmor.d/bwrap-userns-restrict ]
}

# Succeeds if the profile is installed, and this process is not in it.
is_outside_profile() {
  [ -e /etc/apparmor.d/violin ] || return
  userns_label=
  { read -r userns_label </proc/self/attr/apparmor/current; } 2>/dev/null || true
  [ "${userns_label%% *}" != violin ]
}

# exec_with_userns COMMAND…: as `exec`, but enters the profile if this user may. Outside of it, the host's profiles
# would attach to the programs of machines by their paths.
exec_with_userns() {
  if is_outside_profile; then
    # An ordinary user cannot enter a profile by its name under kernel.apparmor_restrict_unprivileged_unconfined.
    userns_launcher=/etc/violin/userns/$(id -u)
    [ ! -x "$userns_launcher" ] || exec "$userns_launcher" "$@"
    # Where the profile lifts a restriction, an ordinary user needs the launcher, which is root's consent.
    if [ -w /etc/apparmor.d/violin ] || ! restricts_userns; then
      { printf 'exec violin' >/proc/self/attr/apparmor/exec; } 2>/dev/null || true
    fi
  fi
  exec "$@"
}
