# What is inside reaches out, is seen as its router, and cannot be reached.
say violin up
say violin show gateway/r --config
say violin exec gateway/laptop -- udhcpc -i eth0 -n -q -f -s /bin/true
violin exec gateway/server -- socat TCP-LISTEN:7,reuseaddr,fork 'SYSTEM:echo you are $SOCAT_PEERADDR' &
say violin check gateway
violin exec gateway/server -- killall socat
wait
