# Writes a tar archive with the paths in its arguments that exist, and with the settings that are in no file. It links all
# of them into one folder, so that one call of tar gets them.
# shellcheck shell=dash
: "${interfaces_file:?}" "${queues_file:?}" "${addresses_file:?}" "${routes_file:?}" "${rules_file:?}" "${iptables_file:?}"
: "${forwarding_file:?}" "${names_file:?}" "${frr_file:?}" "${firewall_file:?}" "${ipv6_heading:?}" "${skipped_prefix:?}"

scratch=$(mktemp -d /run/violin-collect.XXXXXX) && cd "$scratch" || exit 1
trap 'rm -rf "$scratch"' EXIT

# save FILE COMMAND… stores the output of a command, unless it is empty.
save() {
  local file="$1"
  shift
  "$@" >"$file" 2>/dev/null
  [ -s "$file" ] || rm "$file"
}

list_interfaces() (
  ip -d link && exit
  cd /sys/class/net || exit
  for name in *; do
    ip link show dev "$name"
    # busybox prints no types.
    sed -n 's/^DEVTYPE=/    /p' "$name/uevent"
  done
)

list_routes_of() {
  local family="$1"
  ip "$family" route
  ip "$family" route show table all | grep ' table ' | grep -v ' table local'
}

list_routes() {
  list_routes_of -4
  list_routes_of -6 | sed "1i $ipv6_heading"
}

list_rules() {
  for family in -4 -6; do ip "$family" rule | sed "s/^/$family /"; done
}

list_iptables() {
  iptables -V | grep -qv nf_tables || return
  for program in iptables-save ip6tables-save; do
    # A namespace may not list its tables.
    "$program" || for table in filter nat mangle raw; do "$program" -t "$table"; done
  done
}

save "$interfaces_file" list_interfaces
save "$queues_file" tc qdisc
save "$addresses_file" ip addr
save "$routes_file" list_routes
save "$rules_file" list_rules
save "$iptables_file" list_iptables
save "$forwarding_file" grep 1 /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding
save "$names_file" grep . /etc/hosts /etc/resolv.conf
save "$frr_file" vtysh -c 'show running-config'
save "$firewall_file" nft list ruleset

# tar fails for an empty list, which the folder `none` prevents.
mkdir files none
for path; do
  [ -e "$path" ] || [ -L "$path" ] || continue
  mkdir -p "files$(dirname "$path")" && ln -s "$path" "files$path" || exit 1
done

newline='
'

skip() {
  local path="$1"
  printf '%s%s\n' "$skipped_prefix" "${path#./files}" >&2
}

# list_files PATH LINKS prints the regular files, because tar fails for a link that leads nowhere or in a circle. LINKS counts
# the links on the way. Two are allowed: that of this script, and one of the student.
list_files() {
  local path="$1" links="$2" entry
  case $path in *\\* | *"$newline"*) skip "$path"; return ;; esac
  [ ! -L "$path" ] || links=$((links + 1))
  if [ -f "$path" ]; then printf '%s\n' "$path"; return; fi
  if [ ! -d "$path" ] || [ "$links" = 3 ] || [ ${#path} -gt 1000 ]; then skip "$path"; return; fi
  for entry in "$path"/* "$path"/.[!.]* "$path"/..?*; do
    if [ -e "$entry" ] || [ -L "$entry" ]; then list_files "$entry" "$links"; fi
  done
}

list=$(list_files . 0)
IFS=$newline
set -f
# shellcheck disable=SC2086 # Each line is one argument.
tar -chf - ./none $list
