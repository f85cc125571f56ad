# Every init script of a built image reads this file, through the functions of LSB.
# shellcheck shell=dash
# shellcheck disable=SC1091 # The file exists only in the image.

# Debian's /lib/init/init-d-script sets this variable.
violin_script=${__init_d_script_name:-$0}

# frrinit.sh also reads this file, but its daemons need no help.
if [ -e "/etc/init.d/${violin_script##*/}" ]; then
  # As in Debian, the script passes its request to `systemctl`, unless that has called it.
  case ${INVOCATION_ID:-direct}:${1:-} in
    direct:start | direct:stop | direct:restart | direct:reload | direct:force-reload | direct:status)
      exec /usr/lib/violin/systemctl "$1" "${violin_script##*/}"
      ;;
  esac
  . /usr/lib/violin/before-service
  ps() { /usr/lib/violin/ps "$@"; }
fi
