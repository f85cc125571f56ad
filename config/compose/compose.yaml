# A web server that is the member `web` of a private network, and publishes no port. See docs/install.md.
services:
  violin:
    image: violin
    hostname: web
    command: [--no-lend]
    environment: [VIOLIN_INVITE]
    devices: [/dev/net/tun]
    cap_add: [SYS_ADMIN, NET_ADMIN]
    security_opt: [seccomp=unconfined, apparmor=unconfined]
    volumes: ['violin:/var/lib/violin']
    healthcheck: { test: [CMD, ip, link, show, violin0] }
    restart: unless-stopped
  web:
    image: busybox
    command: sh -c 'mkdir -p /www && echo hello >/www/index.html && exec httpd -f -h /www'
    init: true
    network_mode: service:violin
    restart: unless-stopped
volumes:
  violin:
