# yaml-language-server: $schema=../config/topology.schema.json
# A web server, which VIOLIN starts and watches, and a machine for its client.
name: web
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  server:
    lan: lan1
    workdir: /srv
    run: echo hello >index.html
    command: httpd -f -vv
    ready: wget -q -O /dev/null localhost
  client: { lan: lan1 }
