# shellcheck shell=dash

# name_nic MAC NAME ASIDE renames the interface with that address. Another interface with that name gets the name ASIDE.
name_nic() {
  local wanted_mac="$1" name="$2" aside="$3" path mac
  for path in /sys/class/net/*; do
    # The driver for bonds adds a file to this folder.
    [ -e "$path/address" ] || continue
    read -r mac <"$path/address"
    [ "$mac" = "$wanted_mac" ] || continue
    [ "${path##*/}" = "$name" ] && return
    [ -e "/sys/class/net/$name" ] && ip link set "$name" name "$aside"
    ip link set "${path##*/}" name "$name"
    return
  done
  echo "there is no vNIC $wanted_mac"
  return 1
}
