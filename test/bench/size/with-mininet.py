"""Starts and stops the topology of `machinesOnLans` in Mininet, and prints the seconds of both. Arguments: COUNT LAN_SIZE."""

import resource
import sys
import time

from mininet.net import Mininet
from mininet.nodelib import LinuxBridge

count, lan_size = map(int, sys.argv[1:])
# Mininet's own preparation would change settings of the whole computer.
Mininet.inited = True
_, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

began = time.monotonic()
net = Mininet(switch=LinuxBridge, controller=None)
router = net.addHost("r")
for index in range(count - 1):
    if index % lan_size == 0:
        net.addLink(router, net.addSwitch(f"s{index + 1}"))
    net.addLink(net.addHost(f"m{index}"), net.switches[-1])
net.start()
started = time.monotonic()
net.stop()
print(started - began, time.monotonic() - started)
