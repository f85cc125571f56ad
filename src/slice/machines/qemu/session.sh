# Runs a session that QEMU's guest agent has started. The arguments are the numbers of the ports of its standard streams. The
# first line of the input is the quoted program. See src/guest/session.
# shellcheck shell=sh
set -- /dev/vport*p"$1" /dev/vport*p"$2" /dev/vport*p"$3"
input_port=$1
output_port=$2
error_port=$3

exec 3<"$input_port" 4>"$output_port" 5>"$error_port" || exit 125
IFS= read -r words <&3 || exit 125
# shellcheck disable=SC2034 # Line breaks in $words arrive as $newline.
newline='
'
eval "set -- $words"
pipes=$(mktemp -d) && mkfifo "$pipes/in" "$pipes/out" "$pipes/err" || exit 125

# Copies the pipe $1 to descriptor $2 until `release` ends that. Then discards the output of background programs, which would die
# of SIGPIPE without a reader.
copy_output() {
  exec >&"$2" 3<&- 4>&- 5>&- 6<"$1"
  cat <&6 &
  echo $! >"$1.pid"
  exec >/dev/null
  wait
  exec cat <&6
}

# Ends the copy of the pipe $1 as soon as it waits for more, because then it has passed on all output of the program.
release() {
  until [ -s "$1.pid" ]; do sleep 0.05; done
  read -r copy <"$1.pid"
  while waits_in=$(cat "/proc/$copy/wchan"); do
    case $waits_in in *pipe_read* | *pipe_wait*) kill "$copy" && return ;; esac
    sleep 0.05
  done
}

# Only the copies have the ports open, so background programs cannot keep them in use.
(trap '' HUP; exec cat) <&3 3<&- 4>&- 5>&- >"$pipes/in" &
input_copy=$!
copy_output "$pipes/out" 4 &
copy_output "$pipes/err" 5 &
exec 3<&- 4>&- 5>&-
trap : HUP
(
  exec <"$pipes/in" >"$pipes/out" 2>"$pipes/err"
  export HOME=/root USER=root
  cd /root 2>/dev/null || :
  # shellcheck source=/dev/null # The slice generates this file.
  [ ! -e /violin/env ] || . /violin/env
  exec "$@"
)
status=$?
[ ! -e /violin/keep ] || [ -e /violin/linux-writeback ] || [ -e /violin/disk-fault ] || sync
{ kill $input_copy; release "$pipes/out"; release "$pipes/err"; rm -r "$pipes"; } >/dev/null 2>&1 &
exit $status
