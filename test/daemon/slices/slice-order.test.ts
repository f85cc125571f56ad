/** Events and answers of slices that arrive at once or in an unusual order. */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { foundMesh } from '#daemon/membership/founding.ts'
import { SliceConnection } from '#daemon/slices/connection.ts'
import type { Slice } from '#daemon/slices/slice.ts'
import type { SliceReplyLine, SliceRequestLine, SliceSpec } from '#slice/contract.ts'
import { releaseNumber } from '#core/spec/capabilities.ts'
import type { SliceStatus } from '#slice/status.ts'
import { decodeLine, encodeLine, LineSplitter } from '#slice/json-lines.ts'
import { collect, oneLan, FakeSlices, startHost, statusOf, until } from '../hosts.ts'

test('an entity that starts during a status request is shown as running', { timeout: 60_000 }, async () => {
  await using stack = new AsyncDisposableStack()
  const folder = await mkdtemp(join(tmpdir(), 'violin-order-'))
  stack.defer(() => rm(folder, { recursive: true, force: true }))
  await foundMesh(join(folder, 'a'), { name: 'a', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const slices = new SocketSlices(join(folder, 'control.sock'))
  stack.defer(() => slices.close())
  const a = await startHost(join(folder, 'a'), slices)
  stack.defer(() => a.close())
  await collect(a.topologies.apply(oneLan('red', ['a']), true, 10_000))
  const states = [...a.reconciler.violins.all().values()].flatMap(({ entities }) => [...entities.values()])
  assert.deepEqual(
    states.map(({ state }) => state),
    ['running']
  )
})

test('a starting daemon makes no new claims before it adopted its running slices', async () => {
  await using stack = new AsyncDisposableStack()
  const folder = await mkdtemp(join(tmpdir(), 'violin-order-'))
  stack.defer(() => rm(folder, { recursive: true, force: true }))
  const dir = join(folder, 'a')
  await foundMesh(dir, { name: 'a', listen: ['/ip4/127.0.0.1/tcp/0'] })
  const slices = new EarlyReportingSlices()
  const before = await startHost(dir, slices)
  await collect(before.topologies.apply(oneLan('red', ['a']), true, 10_000))
  await until([before], () => before.records.view.runs.size > 0)
  await before.close()
  const a = await startHost(dir, slices)
  stack.defer(() => a.close())
  await a.reconciled(() => [...a.reconciler.violins.all().values()].some(({ part }) => part !== null))
  assert.equal(slices.claims.size, 1)
})

/** Fake slices that report a trunk before the daemon has adopted all of them. */
class EarlyReportingSlices extends FakeSlices {
  /** All claims that they were ever given. */
  readonly claims = new Set<number>()

  override async ensure(violin: ViolinId): Promise<unknown> {
    const slice = (await super.ensure(violin)) as Slice
    const configure = (spec: SliceSpec): Promise<void> => {
      for (const { claim } of spec.entities) this.claims.add(claim)
      return slice.configure(spec)
    }
    return { hello: { release: releaseNumber }, configure, call: () => slice.call('status', {}) }
  }

  override adopt(): ReturnType<FakeSlices['adopt']> {
    for (const violin of this.specs.keys())
      this.onEvent(violin, { kind: 'trunk', peer: 'nobody' as HostId, up: false, direct: false })
    return super.adopt()
  }
}

/** Fake slices behind a socket that report an entity as booting and as running in one packet. */
class SocketSlices extends FakeSlices {
  readonly #path: string
  readonly #server: Server
  readonly #connections: SliceConnection[] = []
  #spec: SliceSpec | null = null

  constructor(path: string) {
    super()
    this.#path = path
    this.#server = createServer((socket) => this.#serve(socket)).listen(path)
  }

  override async ensure(violin: ViolinId): Promise<unknown> {
    const connection = await SliceConnection.open(this.#path, process.pid, {
      event: (event) => this.onEvent(violin, event),
      closed: () => undefined
    })
    this.#connections.push(connection)
    return {
      hello: { release: releaseNumber },
      configure: (spec: SliceSpec) => connection.call('configure', spec),
      call: connection.call.bind(connection)
    }
  }

  close(): void {
    for (const connection of this.#connections) connection.close()
    this.#server.close()
  }

  #serve(socket: Socket): void {
    const lines = new LineSplitter()
    socket.on('data', (chunk: Buffer) => {
      lines.push(chunk)
      for (let line = lines.next(); line !== null; line = lines.next())
        socket.write(
          this.#answer(decodeLine(line) as SliceRequestLine)
            .map(encodeLine)
            .join('')
        )
    })
  }

  #answer({ id, method, params }: SliceRequestLine): SliceReplyLine[] {
    if (method === 'configure') this.#spec = params
    if (method !== 'status') return [{ id, result: {} }]
    const up = statusOf(this.#spec as SliceSpec)
    const booting: SliceStatus = { ...up, entities: up.entities.map((one) => ({ ...one, state: 'booting' })) }
    return [
      { id, result: booting },
      ...up.entities.map((entity) => ({ event: { kind: 'entity', entity } as const }))
    ]
  }
}
