/** Asks the name server with dig, on loopback addresses of this test. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect } from 'node:net'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import * as dns from 'dns-packet'
import * as fc from 'fast-check'
import type { HostId } from '#core/base/ids.ts'
import { zoneOf } from '#core/doors/zone.ts'
import { namesOf } from '#core/layout/addresses.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { withEntity } from '#core/layout/doors.ts'
import { networkTopology } from '#core/layout/networks.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { type Forward, isResponseTo, respond } from '#daemon/dns/answers.ts'
import { Forwarder, maxClientForwarded, nameServersIn } from '#daemon/dns/forwarder.ts'
import { hasListener } from '#daemon/dns/resolved.ts'
import { maxClientConnections, startDnsServer } from '#daemon/dns/server.ts'
import { needs, program } from '../../support/abilities.ts'

const withDig = needs(program('dig', 'bind9-dnsutils'))

const topology = networkTopology('home', '10.84.3.0/25', 'members', 'fd12:3456:789a::/64')
const spec = ['princeton', 'purdue', 'wpad'].reduce(
  (former, name) => withEntity(former, attachedEntity(former, { name, lan: 'lan', host: name as HostId })),
  resolveTopology(topology, { entities: new Map(), lans: new Map() }, null, new Map())
)
const zone = zoneOf(spec, namesOf(spec))

const port = 15_353
const loopback = (last: number): string => `127.${64 + (process.pid >> 16)}.${process.pid & 0xff}.${last}`
const address = loopback(1)
const upstream = loopback(2)
const dead = loopback(3)
const device = loopback(4)
const member = loopback(5)
const stranger = loopback(6)

/** Answers `N.example` with N addresses. */
const answerExample: Forward = (message) => {
  const { id, questions = [] } = dns.decode(message)
  const name = questions[0]?.name ?? ''
  const length = Number.parseInt(name, 10) || 0
  const answers = Array.from({ length }, (_, n) => ({ type: 'A', name, data: `192.0.2.${n + 1}` }) as const)
  return Promise.resolve(dns.encode({ id, type: 'response', questions, answers }))
}
const noNames = { ...zone, domain: 'none.violin', networks: [] }
const forwarder = new Forwarder(() =>
  Promise.resolve([dead, upstream].map((one) => ({ address: one, port })))
)
const servers = [
  await startDnsServer({
    address: upstream,
    port,
    sourcesFor: () => ({ zone: noNames, forward: answerExample })
  }),
  await startDnsServer({
    address,
    port,
    sourcesFor: (client) =>
      client === stranger ? null : { zone, forward: client === device ? forwarder.forClient(client) : null }
  })
]
after(() => servers.forEach((server) => server.close()))

/** The error of `dig` if the server accepts its connection, and closes it without an answer. */
const closedByServer = { stdout: /end of file|connection reset/ }

async function dig(from: string, words: string): Promise<string> {
  const args = ['-r', '-b', from, `@${address}`, '-p', String(port), '+time=20', ...words.split(' ')]
  const { stdout } = await promisify(execFile)('dig', args)
  assert.doesNotMatch(stdout, /malformed|mismatch|extra bytes/)
  return stdout.trim()
}

/** Returns the status, the flags, and the numbers of answers and of authority records. */
async function summary(from: string, words: string): Promise<string> {
  const header = /status: (\w+).*\n;; flags: ([^;]*);.* ANSWER: (\d+), AUTHORITY: (\d+)/.exec(
    await dig(from, words)
  )
  return header?.slice(1).join(', ') ?? ''
}

const queryFor = (name: string): Buffer => dns.encode({ id: 7, questions: [{ name, type: 'A' }] })

for (const transport of ['+notcp', '+tcp'])
  test(`answers with the addresses and names of members (${transport})`, withDig, async () => {
    const short = (words: string): Promise<string> => dig(member, `+short ${transport} ${words}`)
    assert.equal(await short('purdue.home.violin'), '10.84.3.2')
    assert.equal(await short('PurDue.Home.VIOLIN AAAA'), 'fd12:3456:789a::2')
    assert.equal(await short('purdue'), '10.84.3.2')
    assert.equal(await short('purdue.home.violin ANY'), '10.84.3.2\nfd12:3456:789a::2')
    assert.equal(await short('-x 10.84.3.1'), 'princeton.home.violin.')
    assert.equal(await short('-x fd12:3456:789a::2'), 'purdue.home.violin.')
  })

test('distinguishes unknown names, other types, and questions that are not for it', withDig, async () => {
  for (const [words, expected] of [
    ['nobody.home.violin', 'NXDOMAIN, qr aa rd, 0, 1'],
    ['www.purdue.home.violin', 'NXDOMAIN, qr aa rd, 0, 1'],
    ['wpad.home.violin', 'NXDOMAIN, qr aa rd, 0, 1'],
    ['-x 10.84.3.99', 'NXDOMAIN, qr aa rd, 0, 1'],
    ['-x fd12:3456:789a::99', 'NXDOMAIN, qr aa rd, 0, 1'],
    ['purdue.home.violin MX', 'NOERROR, qr aa rd, 0, 1'],
    ['purdue.home.violin TYPE65', 'NOERROR, qr aa rd, 0, 1'],
    ['home.violin', 'NOERROR, qr aa rd, 0, 1'],
    ['home.violin SOA', 'NOERROR, qr aa rd, 1, 0'],
    ['1.example', 'REFUSED, qr rd, 0, 0'],
    ['-x 10.84.3.200', 'REFUSED, qr rd, 0, 0'],
    ['purdue.home.violin CH TXT', 'REFUSED, qr rd, 0, 0'],
    ['+opcode=update home.violin', 'NOTIMP, qr rd, 0, 0'],
    ['+header-only', 'FORMERR, qr rd, 0, 0']
  ] as const)
    assert.equal(await summary(member, words), expected, words)
  assert.match(await dig(member, 'home.violin AXFR'), /Transfer failed/)
})

test('answers EDNS in kind, and rejects its unknown versions', withDig, async () => {
  assert.match(
    await dig(member, '+dnssec +ednsopt=100 purdue'),
    /EDNS: version: 0, flags: do; udp: 1232\n;; QUES/
  )
  assert.doesNotMatch(await dig(member, '+noedns purdue'), /EDNS/)
  assert.equal(await summary(member, '+edns=1 +noednsnegotiation purdue'), 'BADVERS, qr rd, 0, 0')
})

test(
  'forwards other names for a device, past a dead server, and long responses by TCP',
  withDig,
  async () => {
    assert.equal(await dig(device, '+short 1.example'), '192.0.2.1')
    assert.equal(await summary(device, '+noedns +ignore 40.example'), 'NOERROR, qr tc rd ra, 0, 0')
    assert.equal(await summary(device, '+ignore 40.example'), 'NOERROR, qr, 40, 0')
    assert.equal(await summary(device, '200.example'), 'NOERROR, qr, 200, 0')
    // The upstream server would answer with NOERROR.
    assert.equal(await summary(device, 'purdue.office.violin'), 'NXDOMAIN, qr aa rd ra, 0, 1')
  }
)

test('does not respond to a stranger', withDig, async () => {
  const socket = createSocket('udp4').bind(0, stranger)
  const received: Buffer[] = []
  socket.on('message', (message) => received.push(message))
  await new Promise((resolve) => {
    socket.send(queryFor('purdue'), port, address, resolve)
  })
  // The server handles datagrams in order.
  await dig(member, 'purdue')
  socket.close()
  assert.deepEqual(received, [])
  await assert.rejects(dig(stranger, '+tcp +tries=1 purdue'), closedByServer)
})

test('one client cannot take all connections or all forwarded queries', withDig, async () => {
  const open = (): ReturnType<typeof connect> => connect({ host: address, port, localAddress: loopback(7) })
  const sockets = Array.from({ length: maxClientConnections }, open)
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  await assert.rejects(dig(loopback(7), '+tcp +tries=1 purdue'), closedByServer)
  assert.equal(await dig(member, '+short +tcp purdue'), '10.84.3.2')
  for (const socket of sockets) socket.destroy()

  const query = queryFor('1.example')
  const { promise, resolve } = Promise.withResolvers<Buffer>()
  const ask = (client: string): Promise<Buffer | null> =>
    forwarder.forClient(client, () => promise)(query, 'udp')
  const waiting = [...Array.from({ length: maxClientForwarded }, () => ask('a')), ask('b')]
  assert.equal(await ask('a'), null)
  resolve(query)
  assert.ok((await Promise.all(waiting)).every((response) => response === query))
  assert.equal(await ask('a'), query)
})

test('reports a failure if no name server responds', async () => {
  const forward = new Forwarder(() => Promise.resolve([{ address: dead, port }])).forClient(device)
  for (const transport of ['udp', 'tcp'] as const) {
    const response = await respond(queryFor('1.example'), transport, { zone, forward })
    assert.equal((dns.decode(response as Buffer).flags ?? 0) & 0xf, 2)
  }
})

test('asks the next server after SERVFAIL, NOTIMP and REFUSED, but not after NXDOMAIN', async (t) => {
  let flags = 0
  const forward: Forward = (query) =>
    Promise.resolve(dns.encode({ ...dns.decode(query), type: 'response', flags }))
  const first = { address: loopback(8), port }
  const server = await startDnsServer({ ...first, sourcesFor: () => ({ zone: noNames, forward }) })
  t.after(() => server.close())
  const ask = new Forwarder(() => Promise.resolve([first, { address: upstream, port }])).forClient(device)
  const codes = []
  for (flags of [2, 4, 5, 3]) codes.push(((await ask(queryFor('1.example'), 'udp'))?.[3] ?? 0xf) & 0xf)
  assert.deepEqual(codes, [0, 0, 0, 3])
})

test('accepts only the response with the id and the question of the query', async () => {
  const query = queryFor('1.example')
  const response = (await answerExample(query, 'udp')) as Buffer
  assert.ok(isResponseTo(query, response))
  assert.ok(!isResponseTo(query, query))
  assert.ok(!isResponseTo(queryFor('2.example'), response))
  assert.ok(!isResponseTo(query, Buffer.concat([Buffer.of(0, 8), response.subarray(2)])))
})

test('a damaged query gets a well-formed response or none, and a response never gets one', async () => {
  const edns = { type: 'OPT', name: '.', options: [{ code: 8, ip: '192.0.2.0' }] } as dns.OptAnswer
  const valid = dns.encode({ questions: [{ name: 'purdue.home.violin', type: 'A' }], additionals: [edns] })
  const changes = fc.array(fc.tuple(fc.nat(valid.length - 1), fc.nat(255)), { maxLength: 4 })
  const property = fc.property(changes, fc.nat(8), async (all, cut) => {
    const message = Buffer.from(valid)
    for (const [at, value] of all) message[at] = value
    const sources = { zone, forward: null }
    const response = await respond(message.subarray(0, valid.length - cut * cut), 'udp', sources)
    if (response === null) return
    assert.equal(dns.decode(response).id, message.readUInt16BE(0))
    assert.equal(await respond(response, 'udp', sources), null)
  })
  await fc.assert(property, { numRuns: 5_000 })
})

test('reads name servers as the C library does', () => {
  const text =
    '# nameserver 192.0.2.9\nnameserver 192.0.2.1 # first\nnameserver x\nnameserver\tfe80::1%eth0\n'
  assert.deepEqual(nameServersIn(text), ['192.0.2.1', 'fe80::1%eth0'])
  assert.deepEqual(nameServersIn(''), ['127.0.0.1'])
})

test('a connection to the systemd-resolved of another namespace does not count as its listener', () => {
  const path = '/run/systemd/resolve/io.systemd.Resolve'
  const connection = `00000000eb3ec960: 00000003 00000000 00000000 0001 03 33893 ${path}\n`
  const listener = `00000000daccd355: 00000002 00000000 00010000 0001 01   877 ${path}\n`
  assert.equal(hasListener(connection, path), false)
  assert.equal(hasListener(connection + listener, path), true)
})
