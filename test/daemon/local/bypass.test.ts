import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { asNamespaceRoot, needs } from '../../support/abilities.ts'

/** Runs in a namespace whose firewall passes only marked packets to the server. */
const program = `
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { directTo } from ${JSON.stringify(import.meta.resolve('#daemon/local/mesh-sockets.ts'))}
import { startBypass } from ${JSON.stringify(import.meta.resolve('#daemon/local/bypass.ts'))}
await once(createServer((socket) => socket.end()).listen(4780, '127.0.0.1'), 'listening')
const outcome = (opening) => opening.then(() => 'open', ({ code }) => code)
const dial = (host, port) => outcome(directTo(host, port)(AbortSignal.timeout(30_000)))
const before = await dial('127.0.0.1', 4780)
startBypass(async () => ['::1', '127.0.0.1'])
const plain = await outcome(once(connect(4780, '127.0.0.1'), 'connect'))
console.log(before, plain, await dial('127.0.0.1', 4780), await dial('member.test', 4780), await dial('127.0.0.1', 4781))
process.exit()
`
const setUp = `ip link set lo up
nft 'add table inet t; add chain inet t c { type filter hook output priority 0; }'
nft 'add rule inet t c tcp dport 4780 meta mark != 0x76 reject with tcp reset'
exec "$@"`

test(
  'only connections of the mesh bypass an exit, also those to a name',
  needs('namespaces', { program: 'nft', package: 'nftables' }),
  () => {
    const argv = [
      ...asNamespaceRoot,
      '--net',
      'sh',
      '-ec',
      setUp,
      'sh',
      process.execPath,
      '--input-type=module',
      '-e',
      program
    ]
    assert.equal(
      execFileSync('unshare', argv).toString(),
      'ECONNREFUSED ECONNREFUSED open open ECONNREFUSED\n'
    )
  }
)
