# shellcheck shell=dash
: "${stamps_folder:?}"

# take_over PATH [STAMP] keeps the host from removing a file, and from writing the version with that stamp. The former stamp
# only loses its path, so the machine can still start with the former topology.
take_over() {
  local file="$1" next_stamp="$2" stamp
  # shellcheck disable=SC2013 # The names of stamps are hashes.
  for stamp in $(grep -lsxF "$file" "$stamps_folder"/*); do
    [ "$stamp" = "$stamps_folder/$next_stamp" ] || : >"$stamp"
  done
  [ -z "$next_stamp" ] || : >>"$stamps_folder/$next_stamp"
}
