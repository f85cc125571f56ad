import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createRequire } from 'node:module'
import { chmodSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { nameServerFile } from '#slice/machines/name-server.ts'
import { writeFiles } from '../../daemon/up.ts'
import { needs, program } from '../../support/abilities.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const many = Array.from({ length: 200 }, (_, index) => `10.1.0.${index} many\r\n`).join('')
const hosts = `10.0.0.1\tweb # db\n10.0.0.2 web Second\nfd00::1:2 web\nnonsense broken\n${many}::1 last`

/** Sends seeded garbage, and then prints the answers. The name server outside has port 53 of all addresses. */
const client = `
const dns = require('${createRequire(import.meta.url).resolve('dns-packet')}')
const socket = require('node:dgram').createSocket('udp4').on('message', (query, { port, address }) => {
  if (port === 53 || query.includes('garbage')) return
  try {
    const { id, questions } = dns.decode(query)
    const answers = [{ name: questions[0].name, type: 'A', data: '192.0.2.9' }]
    socket.send(dns.encode({ type: 'response', id, questions, answers }), port, address)
  } catch {}
})
socket.bind(53, async () => {
  let seed = 1
  const random = (below) => (seed = (seed * 48271) % 2147483647) % below
  for (let count = 0; count < 200; count++) {
    const query = dns.encode({ questions: [{ type: 'A', name: 'web' }] })
    query[random(query.length)] = random(256)
    await new Promise((sent) => socket.send(query.subarray(0, 1 + random(2 * query.length)), 53, '127.0.0.11', sent))
  }
  const resolver = new (require('node:dns').promises.Resolver)()
  resolver.setServers(['127.0.0.11'])
  const ask = (name, type) => resolver.resolve(name, type).catch(({ code }) => code)
  const firsts = new Set()
  for (let count = 0; count < 2; count++) firsts.add((await ask('WEB', 'A'))[0])
  console.log(JSON.stringify([
    [...firsts].sort(), await ask('web', 'AAAA'), await ask('last', 'AAAA'), await ask('second', 'AAAA'), await ask('broken', 'A'),
    await ask('2.0.0.10.in-addr.arpa', 'PTR'), (await ask('many', 'A')).length, await ask('db', 'A')
  ]))
  socket.close()
})`

test(
  'answers from /etc/hosts, forwards other names, and leaves port 53 free',
  needs('root', 'namespaces', program('mount'), program('ip', 'iproute2')),
  async (t) => {
    const folder = writeFiles(scratchFolder(t), { hosts, 'resolv.conf': '# servers: 127.0.0.11 127.0.0.1\n' })
    writeFileSync(join(folder, 'server'), nameServerFile({ driver: 'netns' }).data, { mode: 0o755 })
    for (const name of ['hosts', 'resolv.conf']) chmodSync(join(folder, name), 0o644)
    const script = `ip link set lo up; for name in hosts resolv.conf; do mount --bind $name /etc/$name; done
    ./server >/dev/null 2>&1; exec "$@"`
    const argv = [
      '--net',
      '--mount',
      '--pid',
      '--fork',
      'sh',
      '-ec',
      script,
      'sh',
      process.execPath,
      '-e',
      client
    ]
    const { stdout } = await promisify(execFile)('unshare', argv, { cwd: folder })
    assert.deepEqual(JSON.parse(stdout), [
      ['10.0.0.1', '10.0.0.2'],
      ['fd00::1:2'],
      ['::1'],
      'ENODATA',
      'ENODATA',
      ['web'],
      200,
      ['192.0.2.9']
    ])
  }
)
