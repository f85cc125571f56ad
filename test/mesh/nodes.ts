/**
 * Runs real nodes on 127.0.0.1. Their membership is a badge with the host's id.
 */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { createMesh } from '#mesh/mesh.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Mesh, MeshEvent, MeshOptions } from '#mesh/contract.ts'

export const meshId: string = createHash('sha256').update('a mesh').digest('hex')

export const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)
export const text = (data: Uint8Array): string => new TextDecoder().decode(data)
/** Limits every wait of a test; only a failing test reaches it. */
export const timeoutSignal = (): AbortSignal => AbortSignal.timeout(20_000)

export interface Node extends AsyncDisposable {
  readonly mesh: Mesh
  readonly id: HostId
  /** Whether the node presents a membership; tests may change it. */
  member: boolean
  readonly logged: string[]
  /** Resolves with the first matching event, past or future. */
  event(kind: MeshEvent['kind'], peer: HostId): Promise<MeshEvent>
  /** Resolves when a line with this text is logged. */
  logs(part: string): Promise<string>
  /** Returns all members lost so far. */
  lost(): readonly HostId[]
  /** Discards the events so far. */
  forget(): void
}

export async function node(
  seed: string,
  options: Partial<MeshOptions> & { member?: boolean } = {}
): Promise<Node> {
  const events: MeshEvent[] = []
  const waiting = new Set<() => void>()
  const made: { member: boolean; id: HostId | null; logged: string[] } = {
    member: options.member ?? true,
    id: null,
    logged: []
  }
  const mesh = await createMesh({
    hostSeed: createHash('sha256').update(seed).digest(),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    meshId,
    presentation: () => (made.member && made.id !== null ? badge(made.id) : null),
    admit: (peer, presented) => text(presented) === text(badge(peer)),
    knownPeers: () => [],
    mdns: false,
    log: (message, fields) => {
      made.logged.push(`${message} ${JSON.stringify(fields)}`)
      for (const check of waiting) check()
    },
    ...options
  })
  made.id = mesh.self
  mesh.on((event) => {
    events.push(event)
    for (const check of waiting) check()
  })
  const subscribe = (check: () => void): (() => void) => {
    waiting.add(check)
    return () => waiting.delete(check)
  }
  return {
    mesh,
    id: mesh.self,
    logged: made.logged,
    get member() {
      return made.member
    },
    set member(value) {
      made.member = value
    },
    event: (kind, peer) =>
      until(
        () => events.find((event) => event.kind === kind && event.peer === peer),
        subscribe,
        `${kind} ${peer}`
      ),
    logs: (part) => until(() => made.logged.find((line) => line.includes(part)), subscribe, part),
    lost: () => events.filter(({ kind }) => kind === 'member-disconnected').map(({ peer }) => peer),
    forget: () => void events.splice(0),
    [Symbol.asyncDispose]: () => mesh.close()
  }
}

export const badge = (peer: HostId): Uint8Array => bytes(`badge of ${peer}`)

/** Dials a node and waits until both sides have verified each other. */
export async function join(from: Node, to: Node): Promise<void> {
  assert.equal(await from.mesh.dial(to.mesh.addresses(), timeoutSignal()), to.id)
  await Promise.all([from.event('member-connected', to.id), to.event('member-connected', from.id)])
}

async function until<T>(
  check: () => T | undefined,
  subscribe: (check: () => void) => () => void,
  what: string
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  const end = subscribe(() => {
    const found = check()
    if (found !== undefined) resolve(found)
  })
  const late = setTimeout(() => reject(new Error(`never came: ${what}`)), 30_000)
  const found = check()
  if (found !== undefined) resolve(found)
  try {
    return await promise
  } finally {
    clearTimeout(late)
    end()
  }
}

/** Repeats a look-up until the value is found: the DHT pings a member before it uses it. */
export async function found(at: Node, key: string, wanted: string): Promise<void> {
  for (const signal = timeoutSignal(); ; await delay(10, undefined, { signal })) {
    const value = await at.mesh.getDhtValue(key, signal)
    if (value !== null && text(value) === wanted) return
  }
}

/** Resolves with the members that receive a node's messages of a topic, once there are at least `count`. */
export async function waitForSubscribers(
  at: Node,
  topic: string,
  count: number,
  signal: AbortSignal = timeoutSignal()
): Promise<readonly HostId[]> {
  while (at.mesh.topicPeers(topic).length < count) await delay(10, undefined, { signal })
  return at.mesh.topicPeers(topic)
}
