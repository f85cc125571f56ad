# Debian's Mininet in one virtual machine (docs/guides/lab-tools.md):
#   violin image build router --as mininet --with mininet --with openvswitch-switch --with openvswitch-testcontroller
#   violin up examples/mininet
#   violin exec mininet/vm -- mn --test pingall
name: mininet
lans:
  outside: { subnet: 192.168.100.0/24 }
hosts:
  vm: { driver: uml, image: mininet, memory: 512M, lan: outside, run: start-switch.sh }
