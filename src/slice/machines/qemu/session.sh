# Runs a session that QEMU's guest agent has started. The arguments are the numbers of the ports of its standard streams. The
# first line of the input is the quoted program. See src/guest/session.
# shellcheck shell=sh
set -- /dev/vport*p"$1" /dev/vport*p"$2" /dev/vport*p"$3"
input_port=$1
output_port=$2
error_port=$3

exec <"$input_port" >"$output_port" 4>"$error_port" || exit 125
IFS= read -r words || exit 125
# shellcheck disable=SC2034 # Line breaks in $words arrive as $newline.
newline='
'
eval "set -- $words"
pipes=$(mktemp -d) && mkfifo "$pipes/out" "$pipes/err" || exit 125
cat <"$pipes/out" 4>&- &
cat <"$pipes/err" >&4 4>&- &
trap : HUP
(
  exec >"$pipes/out" 2>"$pipes/err" 4>&-
  rm -r "$pipes"
  export HOME=/root USER=root
  cd /root 2>/dev/null || :
  # shellcheck source=/dev/null # The slice generates this file.
  [ ! -e /violin/env ] || . /violin/env
  exec "$@"
)
status=$?
[ ! -e /violin/keep ] || sync
exit $status
