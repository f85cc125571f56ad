# Functions (`sh -e`, with busybox) that correct a file. They follow examine.sh and take-over.sh.
# shellcheck shell=dash
: "${root?}" "${contents?}" "${frr_path:?}" "${former_frr_path:?}"

umask 022

copy_owner() {
  local from="$1" to="$2"
  [ "$(stat -c %u:%g "$from")" = "$(stat -c %u:%g "$to")" ] || chown "$(stat -c %u:%g "$from")" "$to"
}

# Prints the mode of a file, with the bits that the correction changes.
merged_mode() {
  local file="$1" former_mode="$2" next_mode="$3"
  local changed=$((0$former_mode ^ 0$next_mode))
  printf %o $((0$(stat -c %a "$file") & ~changed | 0$next_mode & changed))
}

put() {
  local file="$1" hash="$2" mode="$3" folder content draft
  folder=$(dirname "$file") content=$contents/$hash
  [ -e "$content" ] || content=$(dirname "$0")/$hash
  draft=$folder/.violin-draft
  mkdir -p "$folder"
  rm -f "$draft"
  cp "$content" "$draft"
  sync "$draft"
  [ ! -e "$file" ] || copy_owner "$file" "$draft"
  chmod "$mode" "$draft"
  mv -f "$draft" "$file"
}

# correct PATH ASIDE FORMER NEXT FORMER_MODE NEXT_MODE [STAMP] can be repeated after an interruption. A file keeps its owner,
# and the bits of its mode that the correction does not change.
# shellcheck disable=SC2154 # `examine` sets $path, $aside and $state.
correct() {
  local file="$1" former="$3" next="$4" former_mode="$5" next_mode="$6" next_stamp="$7"
  if [ "$former" = - ] && is_folder "$root$file" && [ -z "$(find "$root$file" ! -type d)" ]; then
    rm -r "$root$file"
  fi
  examine "$@"
  [ "$state" != given ] || return 0
  [ -n "$root" ] || take_over "$file" "$next_stamp"
  if [ "$former" = "$next" ] && [ "$state" != none ]; then
    ! is_file "$path" || chmod "$(merged_mode "$path" "$former_mode" "$next_mode")" "$path"
    return
  fi
  # An earlier update has put the former version there.
  ! has "$aside" "$former" || rm -f "$aside"
  case $state:$next:$path in
    former:-:*) rm -f "$path" ;;
    none:-:* | edited:-:*) ;;
    none:*) put "$path" "$next" "$next_mode" ;;
    former:*) put "$path" "$next" "$(merged_mode "$path" "$former_mode" "$next_mode")" ;;
    next:*) chmod "$(merged_mode "$path" "$former_mode" "$next_mode")" "$path" ;;
    # Only FRR itself can merge two of its configurations, so it gets the corrected one, and later the student's lines.
    "edited:$next:$frr_path")
      mv -f "$path" "$former_frr_path"
      put "$path" "$next" "$next_mode"
      ;;
    *) put "$aside" "$next" "$next_mode" ;;
  esac
}
