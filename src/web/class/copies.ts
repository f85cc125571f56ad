/** Reports the state of copies, without anything about the mesh. */
import type { CopyView } from '#api/pages/class-page.ts'
import type { Service } from '#api/contract.ts'
import type { Show, ShowEntity, Stats } from '#api/results.ts'
import { errorData } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import type { CheckReport } from '#core/spec/check.ts'
import { ownMachines } from '#client/input/names.ts'

/** Time for which all requests get the same state of a copy, so that a student cannot load the daemon. */
const stateReuseMs = 1_000

type State = Pick<CopyView, 'show' | 'stats'>
const missing: State = { show: null, stats: null }

export class Copies {
  readonly #service: Pick<Service, 'show' | 'stats'>
  readonly #recent = new Map<string, Promise<State>>()

  constructor(service: Pick<Service, 'show' | 'stats'>) {
    this.#service = service
  }

  stateOf({ violin }: Student): Promise<State> {
    if (violin === null) return Promise.resolve(missing)
    const state = this.#recent.get(violin) ?? this.#read(violin)
    this.#recent.set(violin, state)
    return state
  }

  /** Removes the names of hosts, which a check reports if one of them has a fault. */
  async withoutHosts({ violin }: Student, report: CheckReport): Promise<CheckReport> {
    const { hosts, owner, stale, entities, lans } = await this.#service.show({ name: violin ?? '' })
    const hidden = new Set([owner, ...hosts, ...stale, ...entities.flatMap(({ hostId }) => hostId ?? [])])
    for (const { name } of [...entities, ...lans]) hidden.delete(name)
    const results = report.results.map((result) => ({
      ...result,
      detail: result.detail.replaceAll(/[\w-]+/g, (word) => (hidden.has(word) ? '…' : word))
    }))
    return { ...report, results }
  }

  async #read(name: string): Promise<State> {
    try {
      const [show, stats] = await Promise.all([
        this.#service.show({ name }),
        this.#service.stats({ name }).catch(() => null)
      ])
      const visible = publicShow(show)
      return { show: visible, stats: stats === null ? null : publicStats(stats, visible) }
    } catch (error: unknown) {
      if (errorData(error).code === 'unknown-violin') return missing
      throw error
    } finally {
      setTimeout(() => this.#recent.delete(name), stateReuseMs).unref()
    }
  }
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
      ...{ name, subnet, ipv6 },
      vswitch: { active: vswitch.active === null ? null : '', standby: null, term: null },
      ports: ports.flatMap(({ entity, nic, mac }) =>
        names.has(entity) ? [{ entity, nic, mac, host: null }] : []
      )
    })),
    jetways: show.jetways.map(({ name, lan, mode, ip, enabled, state }) => ({
      ...{ name, lan, mode, ip, enabled, state },
      ...{ bridge: null, host: '', hostId: '', reason: '' }
    })),
    ...{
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
}

function publicEntity({ name, kind, driver, restart, state, nics }: ShowEntity): ShowEntity {
  return {
    ...{ name, kind, driver, restart, state },
    nics: nics.map(({ name, lan, mac, ips, up, link }) => ({ name, lan, mac, ips, up, link })),
    ...{ image: '', host: null, hostId: null, hosts: [], by: null, reason: '', bootMs: null }
  }
}

function publicStats({ at, nics }: Stats, { entities }: Show): Stats {
  const names = new Set(entities.map(({ name }) => name))
  return {
    at,
    nics: nics
      .filter(({ entity }) => names.has(entity))
      .map(({ entity, nic, lan, rxFrames, txFrames, rxBytes, txBytes }) => ({
        ...{ entity, nic, lan, rxFrames, txFrames, rxBytes, txBytes },
        ...{ host: '', drops: [] }
      })),
    lans: [],
    trunks: []
  }
}
