import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { asNamespaceRoot, fileNeeds } from '../support/abilities.ts'
import type { HostId } from '#core/base/ids.ts'
import type { MeshEvent } from '#mesh/contract.ts'

await fileNeeds('namespaces')

/** Runs two members in a network namespace of their own; returns their output line by line. */
function inNamespace(setUp: string): { lines: AsyncIterable<string>; end: () => Promise<void> } {
  const file = new URL('./member.ts', import.meta.url).pathname
  const script = `${setUp}
    "$0" "$1" a 0 & "$0" "$1" b 0 & wait`
  const child = spawn(
    'unshare',
    [...asNamespaceRoot, '-n', '--kill-child', 'sh', '-ec', script, process.execPath, file],
    {
      stdio: ['pipe', 'pipe', 'inherit'],
      env: { ...process.env, MDNS: '1', LISTEN: '0.0.0.0' },
      detached: true
    }
  )
  const { promise: ended, resolve } = Promise.withResolvers<void>()
  child.on('exit', () => resolve())
  return {
    lines: createInterface(child.stdout),
    end: async () => {
      process.kill(-(child.pid as number), 'SIGKILL')
      await ended
    }
  }
}

test('two members on one LAN find each other without an address', async (t) => {
  const { lines, end } = inNamespace(`ip link set lo up
    ip link add lan0 type veth peer name lan1
    ip addr add 192.0.2.1/24 dev lan0
    ip link set lan0 up
    ip link set lan1 up
    ip route add 224.0.0.0/4 dev lan0`)
  t.after(end)
  const ids = new Set<HostId>()
  const connected = new Set<HostId>()
  for await (const line of lines) {
    const message = JSON.parse(line) as { id: HostId } | MeshEvent
    if ('id' in message) ids.add(message.id)
    else if (message.kind === 'member-connected') connected.add(message.peer)
    if (connected.size === 2) break
  }
  assert.equal(ids.size, 2)
  assert.deepEqual(connected, ids)
})

test('a node with mDNS also runs without a LAN', async () => {
  const { lines, end } = inNamespace('ip link set lo up')
  try {
    let running = 0
    for await (const line of lines) {
      if (line.includes('addresses')) running += 1
      if (running === 2) break
    }
    assert.equal(running, 2)
  } finally {
    await end()
  }
})
