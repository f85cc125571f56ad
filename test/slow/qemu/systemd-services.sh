# Each service notes at its start whether it can read each secret, and notes its stop.
# shellcheck shell=sh
set -e
cat >/usr/local/bin/serve <<'END'
#!/bin/sh
trap 'echo stopped >>log; exit' TERM
for user in alice bob; do cat /srv/$user/secret || echo "no secret of $user"; done >>log
systemd-notify --ready
sleep infinity &
wait
END
chmod 755 /usr/local/bin/serve
for user in alice bob; do
  useradd --system --home-dir /srv/$user $user
  (umask 77 && mkdir /srv/$user && echo "secret of $user" >/srv/$user/secret)
  chown -R $user: /srv/$user
  cat >/etc/systemd/system/$user.service <<END
[Service]
Type=notify
NotifyAccess=all
User=$user
WorkingDirectory=~
ExecStart=/usr/local/bin/serve
[Install]
WantedBy=multi-user.target
END
  systemctl enable $user
done
echo 'alice ALL=NOPASSWD: /usr/bin/id' >/etc/sudoers.d/alice
: >/etc/machine-id
