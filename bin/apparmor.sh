# Sourced by scripts whose programs create user namespaces. docs/install.md describes the AppArmor profile `violin`.

# Succeeds if AppArmor restricts user namespaces, as on Ubuntu.
restricts_userns() {
  userns_setting=
  { read -r userns_setting </proc/sys/kernel/apparmor_restrict_unprivileged_userns; } 2>/dev/null || true
  [ "$userns_setting" = 1 ] || [ -e /etc/apparmor.d/bwrap-userns-restrict ]
}

# exec_with_userns COMMAND…: as `exec`, but enters the profile if the system needs it and this user may.
exec_with_userns() {
  if restricts_userns; then
    if [ -w /etc/apparmor.d/violin ]; then
      { printf 'exec violin' >/proc/self/attr/apparmor/exec; } 2>/dev/null || true
    else
      # An ordinary user cannot enter a profile by its name under kernel.apparmor_restrict_unprivileged_unconfined.
      userns_launcher=/etc/violin/userns/$(id -u)
      [ ! -x "$userns_launcher" ] || exec "$userns_launcher" "$@"
    fi
  fi
  exec "$@"
}
