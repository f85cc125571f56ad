import assert from 'node:assert/strict'
import { test } from 'node:test'
import { serviceNeedsOf } from '#core/debian/service-needs.ts'

const script = `#!/bin/sh
NAME="_shop"
# adduser --system commented
echo "run adduser --system printed"
getent group audit >/dev/null 2>&1 || addgroup --system audit
getent passwd $NAME >/dev/null ||
  adduser --system --gecos 'shop daemon' --home /var/lib/shop \\
    --ingroup audit "$NAME" 2>/dev/null || true
useradd -r till -s /bin/false
adduser $NAME dialout
adduser --system $UNKNOWN
for folder in log cache; do
  mkdir -p /var/$folder/shop /tmp/upgrade /var/lib/../../etc/x "/var/lib/$UNKNOWN"
done
chown root:$NAME /var/log/shop
install -d -o till -m 750 /var/run/till/
`

test('accounts and folders come from scripts, sysusers.d, tmpfiles.d and units', () => {
  const needs = serviceNeedsOf({
    scripts: [script],
    sysusers: '# u old\nu relay -:nogroup "a relay" /run/relay\ng spool - -\nm relay spool\n',
    tmpfiles: 'd /run/relay 0755 relay relay -\nr! /run/relay.lock\nd /run/%t 0755\n',
    units: [
      'User=till\nReadWritePaths=-/var/log/till /run/till.pid /etc/till\n',
      'ReadWritePaths=/var/lib/other\n'
    ]
  })
  assert.deepEqual(needs, {
    users: ['_shop', 'till', 'relay'],
    groups: ['audit', 'spool'],
    folders: [
      '/var/log/shop',
      '/var/cache/shop',
      '/run/till',
      '/run/relay',
      '/var/lib/shop',
      '/var/log/till'
    ],
    writers: new Map([
      ['/var/lib/shop', '_shop'],
      ['/var/log/till', 'till'],
      ['/var/log/shop', '_shop'],
      ['/run/till', 'till'],
      ['/run/relay', 'relay']
    ])
  })
})
