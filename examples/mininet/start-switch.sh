# Starts Open vSwitch, whose service and installation scripts do not run in an image.
set -e
modprobe -q openvswitch || true
mkdir -p /run/openvswitch /etc/openvswitch /var/log/openvswitch
database=/run/openvswitch/conf.db
ovsdb-tool create $database
ovsdb-server $database --remote=punix:/run/openvswitch/db.sock --pidfile --detach --log-file -vconsole:err
ovs-vsctl --no-wait init
/usr/lib/openvswitch-switch/ovs-vswitchd --pidfile --detach --log-file -vconsole:err

# Mininet 2.3.0 expects a report of iperf for its own empty test connection. Debian's iperf 2.2 prints none, so net.iperf() would hang.
sed -i "s/count = 2 if l4Type == 'TCP' else 1/count = 1/" /usr/lib/python3/dist-packages/mininet/net.py
