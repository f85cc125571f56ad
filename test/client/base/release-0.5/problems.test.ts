import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Service } from '#api/contract.ts'
import type { About } from '#api/results.ts'
import { readProblems } from '#client/base/problems.ts'

test('the sentences of a daemon of 0.5.0 become problems', async () => {
  const network = { id: 'x', name: 'home', address: '10.0.0.1', detached: null }
  const service = {
    hosts: async () => [{ name: 'a', self: true, state: 'alive', membershipEndsAt: '2030-01-01' }],
    folder: async () => ({
      checks: [
        { name: 'root key', ok: true, limited: true, detail: 'stored here', remedy: 'move it' },
        { name: 'disk', ok: false, detail: '1 MiB free for /v', remedy: 'free some' }
      ]
    }),
    list: async () => [],
    networks: async () => [{ ...network, trouble: 'no vSwitch; start b', failures: ['no names; wait'] }],
    async *events() {
      yield { kind: 'network-key', text: 'a replaced key; copy it' }
      yield { kind: 'daemon-started', text: '' }
      yield { kind: 'network-key', text: 'the wrong key; copy it' }
    },
    firewalls: async () => ({ warnings: ['ufw drops it; allow it: one; two'] }),
    checkPages: async () => ({
      checks: [{ name: 'pages of c', ok: false, detail: 'no port', remedy: 'retry' }]
    }),
    exit: async () => ({ use: null })
  } as unknown as Service
  const { problems } = await readProblems(service, { name: 'a', version: '0.5.0' } as About, {})
  assert.deepEqual(
    problems.map(({ code, name, detail, remedy }) => [code, name, detail, remedy]),
    [
      ['host-disk-full', 'disk', '1 MiB free for /v', 'free some'],
      ['network-key-mismatch', 'network key', 'the wrong key', 'copy it'],
      ['network-without-vswitch', 'private network home', 'no vSwitch', 'start b'],
      ['network-degraded', 'private network home', 'no names', 'wait'],
      ['firewall-drops', 'firewall', 'ufw drops it', 'allow it: one; two'],
      ['class-pages-down', 'pages of c', 'no port', 'retry']
    ]
  )
})
