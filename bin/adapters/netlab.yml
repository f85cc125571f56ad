# Defaults for `netlab create`. netlab would configure Linux hosts with `ip netns exec`, which reaches no machine of VIOLIN.
devices.linux.clab.node_config:
  initial: /etc/config/initial.sh:sh
  lag: /etc/config/lag.sh:sh
  vlan: /etc/config/vlan.sh:sh
  routing: /etc/config/routing.sh:sh
