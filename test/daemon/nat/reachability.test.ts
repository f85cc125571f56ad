import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Reachability } from '#daemon/nat/reachability.ts'
import { meshOf } from '../hosts.ts'

for (const address of ['/ip4/127.0.0.1', '/ip6/::1'])
  test(`a member tells how it sees this host at ${address}`, async () => {
    await using stack = new AsyncDisposableStack()
    const hosts = await meshOf(['a', 'b', 'c'], stack, [`${address}/tcp/0`])
    const [a] = hosts.map((host) => new Reachability(host))
    const findings = (await a?.findings()) ?? []
    const [udp, tcp] = findings.map(({ detail }) => detail)
    assert.match(udp ?? '', /^no NAT: frames pass directly/)
    assert.match(tcp ?? '', /^[bc] can connect/)
  })
