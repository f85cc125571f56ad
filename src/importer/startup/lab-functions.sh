# The functions that the script of each node of a lab calls.
#
# These lines are a file of each imported node. If one changes, `up` can restart the nodes of an unchanged lab.
# shellcheck shell=dash
# shellcheck disable=SC2086,SC2162 # The values are numbers, and names and paths that the importer chooses.

# Runs one program without a shell, and reports its failure. Programs after `_n=0` are counted as `exec` lines.
run() {
  _n=${_n:+$((_n+1))}
  (exec "$@") </dev/null || printf '\nviolin: %sa command ended with status %s: %s\n' "${_n:+exec:$_n: }" $? "$*"
}

# Stores the script on standard input. Its first line sets the trap, which collects failures in a file, because the script
# can redirect its output. `_w STATUS LINE [FILE]` reports one; FILE differs for a file that the script sources.
script() {
  _f=/run/violin/$1 _w=/run/violin/warnings _all="$_all $1"
  { echo "$_tools _w() { [ \"\${3:-$_f}\" != $_f ] && set -- \$1 \$2 \"\$3\" \"\$3:\$2\" || set -- \$1 \$2 $_f $1:\$((\$2-1)); [ \"\$4\" = $1:0 ] || echo \"violin: \$4: a command ended with status \$1: \$([ ! -f \"\$3\" ] || sed -n \$2p \"\$3\")\" >>$_w; }; command trap '_w \$? \$LINENO \"\${BASH_SOURCE-}\"' ERR && set -E || echo 'violin: $1: failed commands are not reported without bash' >>$_w"; cat; echo; echo exit 0; } >$_f
}

# Runs the stored scripts in their order, each in a shell of its own, bash if possible. Their output goes to a file, as in
# Kathará: a pipe would end their background programs once it is closed.
scripts() {
  # Kathará itself does not wait for the scripts. A host boots few machines at once, so the waits of a lab add up.
  _l=/var/log/startup.log _t=${VIOLIN_SCRIPT_SECONDS:-20}; mkdir -p /var/log; rm -f $_w.late; : >$_w; : >$_l; : >$_w.now
  sleep $_t & _p=$!
  { for _s in $_all; do echo $_s >$_w.now; $(command -v bash || echo sh) /run/violin/$_s || echo "violin: $_s ended early with status $?" >>$_w; done; : >$_w.now; [ -e $_w.late ] || kill $_p; } </dev/null >>$_l 2>&1 &
  wait $_p 2>/dev/null; : >$_w.late; cat $_l; echo
  ! read _s <$_w.now || echo "violin: $_s still runs after $_t s; its output is in $_l"
  # These commands fail only because the machine is a namespace whose only user is root.
  [ -s $_w ] && grep -qs deny /proc/self/setgroups && grep -qE 'Read-only file system|^mknod: .*not permitted|^chown: .*Invalid argument' $_l && echo 'violin: devices, other users and changes in /usr need --driver uml'
  cat $_w
}

# Installs the script on standard input as a program. Scripts call it through a function, because the shell of busybox
# prefers its own programs to those in PATH.
tool() {
  mkdir -p /run/violin/bin /etc/init.d
  case $1 in /*) _f=$1;; *) _f=/run/violin/bin/$1; _tools="$_tools $1() { $_f \"\$@\"; };"; esac
  { echo '#!/bin/sh'; cat; } >$_f; chmod +x $_f
}

# The `ifconfig` of busybox accepts no prefix length, so this one passes it a netmask, unless the command has one.
ifconfig_tool() {
tool ifconfig <<'END'
all="$*"; for w; do shift; case $w in
*.*/*) m=$((-1 << (32 - ${w#*/}))); set -- "$@" ${w%/*}
case $all in *netmask*) ;; *) set -- "$@" netmask $((m>>24&255)).$((m>>16&255)).$((m>>8&255)).$((m&255)); esac;;
*) set -- "$@" "$w"
esac; done; exec busybox ifconfig "$@"
END
}
