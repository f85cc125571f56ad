import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { asNamespaceRoot, needs } from '../../support/abilities.ts'

const program = `
import { WireGuard } from ${JSON.stringify(import.meta.resolve('#daemon/devices/wireguard.ts'))}
import { newNetworkNamespace } from ${JSON.stringify(import.meta.resolve('#syscalls/netns.ts'))}
const privateKey = Buffer.alloc(32, 8).toString('base64')
const wireguard = await WireGuard.create({ name: 'slow', namespace: newNetworkNamespace(), port: 51820, privateKey })
console.log((await wireguard.peers()).size)
await wireguard.close()
`
const slowListen = 'strace -f --seccomp-bpf -o /dev/null -e trace=listen -e inject=listen:delay_enter=500ms'

test(
  'a portal opens although wireguard-go is slow to listen on its control socket',
  needs(
    'namespaces',
    { program: 'strace', package: 'strace' },
    { program: 'wg', package: 'wireguard-tools' }
  ),
  () => {
    const setUp = `mount -t tmpfs none /run; exec ${slowListen} "$@"`
    const node = [process.execPath, '--input-type=module', '-e', program]
    const argv = [...asNamespaceRoot, '--net', '--mount', 'sh', '-ec', setUp, 'sh', ...node]
    assert.equal(execFileSync('unshare', argv).toString(), '0\n')
  }
)
