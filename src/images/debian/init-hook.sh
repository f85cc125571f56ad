# Every init script of a built image reads this file, through the functions of LSB.
# shellcheck shell=dash
# shellcheck disable=SC1091 # The file exists only in the image.

# Init scripts recognise a service by its program. For a program with a wrapper (services.ts), that is the moved file.
is_wrapped() { [ "${1%/*}" = /usr/sbin ] && [ -e "/usr/lib/violin/wrappers/${1##*/}" ]; }

start_stop_wrapped() {
  local word previous=''
  for word; do
    shift
    if [ "$previous" = --exec ] && is_wrapped "$word"; then
      set -- "$@" "/usr/lib/violin/${word##*/}" --startas "$word"
    else
      set -- "$@" "$word"
    fi
    previous=$word
  done
  command start-stop-daemon "$@"
}

# frrinit.sh also reads this file, but its daemons need no help.
if [ -e "/etc/init.d/${0##*/}" ]; then
  . /usr/lib/violin/before-service
  alias start-stop-daemon=start_stop_wrapped
fi
