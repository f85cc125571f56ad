# Reads an archive of update-archive.ts, makes its updates in the working directory, and prints the entries at their paths.
# The arguments are the start of the name for a temporary folder, and the formats of an entry and of its stamp.
# shellcheck shell=dash
prefix=$1 entry_format=$2 stamp_format=$3

draft=$prefix$$
rm -rf "$prefix"*
trap 'rm -rf "$draft"' EXIT
# The commands come last, so an incomplete archive lacks them. For users other than root, tar applies the umask.
mkdir -m 700 "$draft" && (umask 0 && tar -x -C "$draft") && [ -s "$draft/commands" ] || exit

# describe LIST FORMAT. Without the pipe, each `stat` of busybox would rewind the input of xargs.
describe() {
  # shellcheck disable=SC2002
  cat "$draft/$1" | xargs -0 -r stat -c "$2"
}

# If a file has changed since the list, all files stay.
if describe checked "$stamp_format %n" | cmp -s - "$draft/expected"; then
  # shellcheck source=/dev/null # The archive has this file.
  . "$draft/commands"
  echo applied
fi
describe paths "$entry_format"
exit 0
