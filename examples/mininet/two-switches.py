"""An ordinary script for Mininet: two hosts, two OpenFlow switches, and a slow link between the switches."""
from mininet.link import TCLink
from mininet.log import setLogLevel
from mininet.net import Mininet
from mininet.topo import Topo


class TwoSwitches(Topo):
    def build(self):
        left, right = self.addSwitch("s1"), self.addSwitch("s2")
        self.addLink(self.addHost("h1"), left)
        self.addLink(self.addHost("h2"), right)
        self.addLink(left, right, bw=10, delay="20ms")


setLogLevel("info")
net = Mininet(TwoSwitches(), link=TCLink, waitConnected=True)
net.start()
net.pingAll()
print(net["h1"].cmd("ping -c 3", net["h2"].IP()))
print(net["s1"].dpctl("dump-flows"))
net.stop()
