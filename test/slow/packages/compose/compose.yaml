name: installed
services:
  web:
    image: busybox:test
    command: busybox httpd -f -h /data
    volumes: [pages:/data]
  client:
    image: busybox:test
    command: busybox sleep 600
    depends_on: [web]
volumes:
  pages:
