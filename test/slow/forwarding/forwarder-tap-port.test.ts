import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { LanKey } from '#core/base/ids.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { allocateBuffers } from '#slice/forwarder/base/buffers.ts'
import { needs } from '../../support/abilities.ts'
import { noProbes } from '../../slice/forwarder/no-probes.ts'
import { MachinePorts } from '#slice/forwarder/ports/ports.ts'
import { openTapSource } from './tap-source.ts'
import { close, free } from '#syscalls/libc.ts'
import { ReceiveBatch, SendBatch } from '#syscalls/sockets/mmsg.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { configureInterface, openTap, supportsLongUdp } from '#syscalls/tap.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'
import { inNamespace, type Site, Underlay } from '../../slice/forwarder/underlay.ts'

const buffers = allocateBuffers()
after(() => free(buffers.memory))

/** Creates a machine's interface and a UDP socket. */
function connect({ machine, mac, ip }: Site): { readonly tap: number; readonly socket: number } {
  const made = inNetworkNamespace(`/run/netns/${machine}`, () => {
    const tap = openTap('eth0', { offload: true })
    configureInterface('eth0', { mac, txQueueLength: 500, up: true })
    return { tap, socket: openUdp(9_000, 9_000, parseIpv4('0.0.0.0') as number).fd }
  })
  inNamespace(machine, 'ip', 'addr', 'add', `${ip}/24`, 'dev', 'eth0')
  return made
}

test(
  'a machine gets a burst of UDP packets in few long frames, and its sockets get each packet',
  needs('TAP devices'),
  () => {
    using underlay = new Underlay('vt-')
    const sites = [underlay.site(1), underlay.site(2)] as const
    const [sender, receiver] = sites
    const from = connect(sender)
    const to = connect(receiver)
    inNamespace(sender.machine, 'ip', 'neigh', 'add', receiver.ip, 'lladdr', receiver.mac, 'dev', 'eth0')
    const ready: ((events: number) => void)[] = []
    const watcher = {
      watch: (_fd: number, _events: number, call: (events: number) => void) => void ready.push(call),
      change: () => undefined,
      unwatch: () => undefined
    }
    const ports = new MachinePorts(buffers, watcher, openTapSource, Math.random, {
      frame: (entry, at, length) => ports.send(1 - entry.index, at, length, 0),
      state: () => undefined,
      probes: noProbes,
      carrier: () => undefined,
      readerWanted: () => undefined,
      captured: () => undefined
    })
    for (const [port, fd] of [from.tap, to.tap].entries()) {
      const { mac } = sites[port] as Site
      ports.add({ kind: 'port', port, lan: 7 as LanKey, mac, source: { kind: 'tap', fd }, link: null }, 0)
    }
    const lengths = Array.from({ length: 60 }, (_, number) => (number < 40 ? 18 : 1_400 - number))
    const sent = new SendBatch(buffers.memory, buffers.dataAt, 64, 2_048)
    for (const [number, length] of lengths.entries()) {
      const slot = sent.acquire()
      buffers.memory.bytes.fill(number, sent.at(slot), sent.at(slot) + length)
      sent.commit(slot, length, parseIpv4(receiver.ip) as number, 9_000)
    }
    sent.flush(from.socket)
    ready[0]?.(1)
    ports.receive(0)
    ports.flush()
    const received = new ReceiveBatch(buffers.memory, buffers.receiveAt, 128, 2_048)
    const count = received.receive(to.socket)
    const packets = Array.from({ length: count }, (_, slot) => [
      buffers.memory.bytes[received.at(slot)],
      received.length(slot)
    ])
    assert.deepEqual(packets, [...lengths.entries()])
    const frames = inNamespace(receiver.machine, 'cat', '/sys/class/net/eth0/statistics/rx_packets')
    if (supportsLongUdp(to.tap)) assert.ok(Number(frames) < 35, `${frames.trim()} frames`)
    assert.equal(ports.reports(0)[1]?.rxFrames, ports.reports(0)[0]?.txFrames)
    assert.equal(ports.reports(0)[1]?.rxBytes, ports.reports(0)[0]?.txBytes)
    ports.closeAll()
    for (const { socket } of [from, to]) close(socket)
  }
)
