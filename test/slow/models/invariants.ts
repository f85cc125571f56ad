/** What must hold. Each invariant yields a sentence for each violation. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { parse } from 'yaml'
import type { EventRow, Show } from '#api/results.ts'
import { controlGroupsOf } from '#test-mesh/control-groups.ts'
import { workload } from '../../support/world.ts'
import { extraViolations } from './extras.ts'
import { members, type Model, topologyOf, secondMtu } from './model.ts'
import { networkViolations } from './network.ts'
import { entityIn, neighbours, type Observation } from './observe.ts'
import type { World } from './world.ts'

export type Violations = Generator<string, void, void>

export interface Step {
  readonly before: Observation
  readonly events: readonly EventRow[]
}

/** Invariants that hold once the hosts have recovered, whether or not the last command succeeded. */
export const recovery: Readonly<Record<string, (now: Observation, model: Model) => Violations>> = {
  *'hosts agree'({ hosts, show }) {
    for (const [name, rows] of hosts) {
      const missing = [...hosts.keys()].filter(
        (other) => rows.find((row) => row.name === other)?.state !== 'alive'
      )
      if (missing.length > 0) yield `${name} does not see ${missing.join(', ')} alive`
    }
    for (const name of show.stale) if (hosts.has(name)) yield `${name} does not answer`
  },

  *'machines have started'({ show }) {
    for (const { name, state } of show.entities)
      if (state === 'pending' || state === 'booting') yield `${name} is ${state}`
  },

  *'show agrees with pings'({ show, inside }) {
    for (const entity of show.entities) {
      const reached = inside.get(entity.name)?.reached ?? new Set()
      for (const { address, isUp } of neighbours(entity, show))
        if (reached.has(address) !== isUp)
          yield `${entity.name} ${isUp ? 'does not reach' : 'reaches'} ${address}`
    }
  },

  *'show agrees with processes'({ show, jails }, { network }) {
    for (const [host, names] of jails) {
      const shown = show.entities
        .filter((entity) => entity.state === 'running' && entity.host === host)
        .map(({ name, driver }) => (driver === 'uml' ? driver : name))
      const machines = names.filter((name) => name !== 'slice')
      if (!isDeepStrictEqual(machines, shown.toSorted()))
        yield `${host} runs [${machines.join()}], shown are [${shown.join()}]`
      const slices = names.length - machines.length
      if (slices > (network === null ? 1 : 2)) yield `${host} runs ${slices} slices`
    }
  }
}

/** Invariants that hold some time after a command succeeded. */
export const effects: typeof recovery = {
  *'commands have their effect'({ show, inside, topologyText }, model) {
    for (const { name } of show.entities)
      if (!model.machines.some((machine) => machine.name === name)) yield `${name} was removed, but is shown`
    for (const machine of model.machines) {
      const { name, entry, isStopped, isLinkDown, hasSecondNic, allowed } = machine
      const entity = entityIn(show, name)
      const links = entity?.nics.map(({ up }) => up)
      if (entity?.state !== (isStopped ? 'stopped' : 'running'))
        yield `${name} is ${entity?.state}: ${entity?.reason}`
      else if (isStopped) continue
      else if (!isDeepStrictEqual(links, hasSecondNic ? [!isLinkDown, true] : [!isLinkDown]))
        yield `the links of ${name} are up: ${links?.join()}`
      else if (inside.get(name)?.colour !== entry.env.COLOUR) yield `${name} has an outdated environment`
      else if (
        !isDeepStrictEqual(inside.get(name)?.mtus, hasSecondNic ? [model.mtu, secondMtu] : [model.mtu])
      )
        yield `${name} has the MTUs ${inside.get(name)?.mtus.join()}`
      else if (allowed.host !== null && entity.host !== allowed.host) yield `${name} runs on ${entity.host}`
    }
    if (!isDeepStrictEqual(parse(topologyText), topologyOf(model)))
      yield `the topology file is\n${topologyText}`
  },

  'the private network connects what it should': ({ network }, model) => networkViolations(network, model),

  'names and the jetway follow the commands': extraViolations,

  *'settings are obeyed'({ jails, show }, model) {
    for (const { name, isDraining, isRevoked, settings } of model.hosts) {
      const machines = (jails.get(name) ?? []).filter((jail) => jail !== 'slice')
      if (machines.length > (isDraining ? 0 : (settings.vms ?? Infinity)))
        yield `${name} runs ${machines.join()} with ${JSON.stringify({ isDraining, ...settings })}`
      // The others ignore a revoked host. What it runs is up to its operator.
      if (isRevoked && show.entities.some(({ host, state }) => host === name && state === 'running'))
        yield `a machine runs on the revoked host ${name}`
    }
    yield* forbiddenRelays(show, model)
  }
}

/** Invariants that compare the state after a step with that before it. */
export const history: Readonly<Record<string, (now: Observation, model: Model, step: Step) => Violations>> = {
  *'restarts are predicted'({ inside, show }, { machines }, { before }) {
    for (const { name, allowed } of machines) {
      const was = before.inside.get(name)
      const is = inside.get(name)
      if (was === undefined || is === undefined) continue
      if (was.boot !== is.boot && allowed.restart === 'no') yield `${name} restarted`
      if (was.boot === is.boot && allowed.restart === 'must') yield `${name} did not restart`
      if (entityIn(before.show, name)?.host !== entityIn(show, name)?.host && !allowed.moves)
        yield `${name} moved`
    }
  }
}

/** Holds at any moment, also during a fault. */
export function* forbiddenRelays({ paths = [] }: Show, model: Model): Violations {
  for (const { name, settings } of members(model))
    for (const { hosts, via } of paths)
      if (via === name && settings.relay === false) yield `${name} relays between ${hosts.join(' and ')}`
}

/** Holds some time after the VIOLIN was deleted. */
export function* leftovers({ lab }: World, model: Model, id: string): Violations {
  for (const host of members(model).map(({ name }) => lab.host(name))) {
    for (const pid of workload(host)) yield `${host.name} has the process ${pid}`
    for (const folder of [host.folder, ...controlGroupsOf(host)])
      for (const file of readdirSync(folder, { recursive: true, withFileTypes: true })) {
        const path = join(file.parentPath, file.name)
        if (!file.isDirectory() && path.includes(id.slice(0, 12))) yield `${host.name} has ${path}`
      }
  }
}
