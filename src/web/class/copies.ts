/** Reports the state, the task and the results of copies, without anything about the mesh. */
import type { CopyView } from '#api/pages/class-page.ts'
import type { Service } from '#api/contract.ts'
import type { Show, ShowEntity, Stats } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import type { Result } from '#core/class/results.ts'
import { isScriptFailure } from '#core/status/reasons.ts'
import type { Coursework } from '#class/coursework.ts'
import { ownMachines } from '#client/input/names.ts'
import { Refusal } from './guard.ts'

/** Time for which all requests get the same state of a copy, so that a student cannot load the daemon. */
const stateReuseMs = 1_000

/** Removes the names of hosts and of foreign machines, which a text can contain after a fault. */
export type Redact = (text: string) => string

type State = Pick<CopyView, 'show' | 'stats'> & { readonly redact: Redact }
/** Without a copy, the names to remove are unknown. */
const missing: State = { show: null, stats: null, redact: () => '' }

export class Copies {
  readonly #service: Pick<Service, 'show' | 'stats'>
  readonly #coursework: Coursework
  readonly #recent = new Map<string, Promise<unknown>>()

  constructor(service: Pick<Service, 'show' | 'stats'>, coursework: Coursework) {
    this.#service = service
    this.#coursework = coursework
  }

  stateOf({ violin }: Student): Promise<State> {
    return violin === null
      ? Promise.resolve(missing)
      : this.#reuse(`state ${violin}`, () => this.#read(violin))
  }

  /** Returns a machine with the id of its copy. Throws {@link Refusal} for a foreign machine as for an unknown one. */
  async machineOf(student: Student, entity?: string): Promise<ShowEntity & { readonly violin: string }> {
    const machine = (await this.stateOf(student)).show?.entities.find(({ name }) => name === entity)
    if (student.violin === null || machine === undefined)
      throw new Refusal('this copy has no such machine', 'choose one on the map')
    return { ...machine, violin: student.violin }
  }

  taskOf(student: Student): ReturnType<Coursework['task']> {
    return this.#reuse(`task ${student.key} ${student.version}`, () => this.#coursework.task(student))
  }

  /** Returns the stored results, which are not redacted. */
  resultsOf(student: Student): Promise<readonly Result[]> {
    return this.#reuse(`results ${student.key}`, () => this.#coursework.results(student))
  }

  /** Measures and stores a result, which the next request then sees. */
  async run(...request: Parameters<Coursework['run']>): Promise<void> {
    await this.#coursework.run(...request)
    this.#recent.delete(`results ${request[0].key}`)
  }

  #reuse<T>(key: string, read: () => Promise<T>): Promise<T> {
    const answer =
      (this.#recent.get(key) as Promise<T> | undefined) ??
      read().finally(() => void setTimeout(() => this.#recent.delete(key), stateReuseMs).unref())
    this.#recent.set(key, answer)
    return answer
  }

  async #read(name: string): Promise<State> {
    try {
      const [show, stats] = await Promise.all([
        this.#service.show({ name }),
        this.#service.stats({ name }).catch(() => null)
      ])
      const visible = publicShow(show)
      return {
        show: visible,
        stats: stats === null ? null : publicStats(stats, visible),
        redact: redactorOf(show)
      }
    } catch (error: unknown) {
      if (errorData(error).code === 'unknown-violin') return missing
      throw error
    }
  }
}

function redactorOf(show: Show): Redact {
  const { hosts, owner, stale, entities, lans } = show
  const hidden = new Set([
    owner,
    ...hosts,
    ...stale,
    ...entities.flatMap(({ name, hostId }) => [name, hostId])
  ])
  for (const { name } of [...ownMachines(show), ...lans]) hidden.delete(name)
  return (text) =>
    text
      .replaceAll(/[\w-]+/g, (word) => (hidden.has(word) ? '…' : word))
      // A stored result can name a host that the copy has left.
      .replaceAll(
        /(?<=\b(?:the|its) host (?:\S+ and did not reach )?)(?!(?:of|does|did|is|has) )[\w-]+/g,
        '…'
      )
}

/** Copies the fields that the map needs, so that a field added later stays private. */
function publicShow(show: Show): Show {
  const entities = ownMachines(show).map(publicEntity)
  const names = new Set(entities.map(({ name }) => name))
  return {
    name: show.name,
    state: show.state,
    entities,
    lans: show.lans.map(({ name, subnet, ipv6, vswitch, ports }) => ({
      name,
      subnet,
      ipv6,
      vswitch: { active: vswitch.active === null ? null : '', standby: null, term: null },
      ports: ports.flatMap(({ entity, nic, mac }) =>
        names.has(entity) ? [{ entity, nic, mac, host: null }] : []
      )
    })),
    jetways: show.jetways.map(({ name, lan, mode, ip, enabled, state }) => ({
      name,
      lan,
      mode,
      ip,
      enabled,
      state,
      bridge: null,
      host: '',
      hostId: '',
      reason: ''
    })),
    id: '',
    owner: '',
    ownerKey: '',
    version: 0,
    expiresAt: '',
    lost: null,
    hosts: [],
    offers: [],
    stale: []
  }
}

function publicEntity({
  name,
  kind,
  driver,
  restart,
  state,
  nics,
  reason,
  canEnter
}: ShowEntity): ShowEntity {
  return {
    name,
    kind,
    driver,
    restart,
    state,
    nics: nics.map(({ name, lan, mac, ips, up, link }) => ({ name, lan, mac, ips, up, link })),
    image: '',
    host: null,
    hostId: null,
    hosts: [],
    by: null,
    bootMs: null,
    // Other reasons can name hosts and their paths.
    reason: canEnter || isScriptFailure(reason) ? reason : '',
    ...(canEnter && { canEnter })
  }
}

function publicStats({ at, nics }: Stats, { entities }: Show): Stats {
  const names = new Set(entities.map(({ name }) => name))
  return {
    at,
    nics: nics
      .filter(({ entity }) => names.has(entity))
      .map(({ entity, nic, lan, rxFrames, txFrames, rxBytes, txBytes }) => ({
        entity,
        nic,
        lan,
        rxFrames,
        txFrames,
        rxBytes,
        txBytes,
        host: '',
        drops: []
      })),
    lans: [],
    trunks: []
  }
}
