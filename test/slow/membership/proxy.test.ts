/** A host that reaches nothing but an HTTP proxy joins a private network. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, refused, succeeded, until } from '../../support/world.ts'

const proxyProgram = `
require('http').createServer().on('connect', ({ url, headers }, client) => {
  client.on('error', () => {})
  if (headers['proxy-authorization'] !== 'Basic ' + btoa('me:secret')) return client.end('HTTP/1.1 407 No\\r\\n\\r\\n')
  const [host, port] = url.split(':')
  const server = require('net').connect(Number(port), host, () => {
    client.write('HTTP/1.1 200 OK\\r\\n\\r\\n')
    client.pipe(server).pipe(client)
  })
  server.on('error', () => client.destroy())
}).listen(3128, () => console.log('ready'))`

test('daemons and frames pass an HTTP proxy where nothing else passes', async (context) => {
  await using lab = await Lab.create(['open', 'proxy', 'closed'].map((name) => ({ name, delayMs: nearMs })))
  const open = lab.host('open')
  const gate = lab.host('proxy')
  const closed = lab.host('closed')
  for (const { folder } of [open, closed]) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const proxy = gate.spawn([process.execPath, '-e', proxyProgram])
  context.after(() => proxy.kill('SIGKILL'))
  await once(proxy.stdout as Readable, 'data')
  const wall = `add table inet t; add chain inet t c { type filter hook output priority 0; }; add rule inet t c oifname eth0 ip daddr ${gate.address} tcp dport 3128 accept; add rule inet t c oifname eth0 drop`
  succeeded(await closed.run(['nft', wall]))
  const created = await open.violin('network', 'create', 'home', '--name', 'open', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  const joinWith = (login: string) =>
    closed.runViolin(['network', 'join', token, '--name', 'closed'], {
      env: { https_proxy: `http://${login}@${gate.address}:3128` }
    })
  const wrong = await joinWith('me:wrong')
  refused(wrong, /the proxy of https_proxy fails: it answers with status 407/)
  assert.doesNotMatch(wrong.stderr, /me:wrong/)
  succeeded(await joinWith('me:secret'))
  await until(
    'an answer',
    () => closed.run(['ping', '-c', '3', '-i', '0.2', '-s', '1400', '10.84.3.1']),
    ({ stdout }) => stdout.includes(' 0% packet loss')
  )
  assert.match(await closed.violin('ping', 'open'), /^frames of home: over TCP/m)
})
