# Starts Open vSwitch, whose service and installation scripts do not run in an image.
set -e
modprobe -q openvswitch || true
mkdir -p /run/openvswitch /etc/openvswitch /var/log/openvswitch
database=/run/openvswitch/conf.db
ovsdb-tool create $database
ovsdb-server $database --remote=punix:/run/openvswitch/db.sock --pidfile --detach --log-file -vconsole:err
ovs-vsctl --no-wait init
/usr/lib/openvswitch-switch/ovs-vswitchd --pidfile --detach --log-file -vconsole:err
