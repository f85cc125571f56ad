/**
 * The number of its links makes a node of containerlab a vHost or a vRouter, and a new kind restarts a machine. Each node
 * forwards in either kind (core/run/kernel-settings/table.ts), so a running one keeps its kind.
 */
import { findByName } from '#core/base/find-by-name.ts'
import { frrPath } from '#core/routing/config-paths.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { noGateway, type Topology, type TopologyEntity } from '#core/spec/spec.ts'
import type { ForeignLab } from '../foreign.ts'

/** Returns `next`, the topology of `lab`, with the kinds of machines that `running` has. */
export function withRunningKinds(next: Topology, lab: ForeignLab, running: Topology): Topology {
  if (lab.tool !== 'containerlab') return next
  const entities = next.entities.map((entity) =>
    withKindOf(entity, findByName(running.entities, entity.name))
  )
  const routed = new Set(
    entities.flatMap(({ kind, nics }) => (kind === 'router' ? nics.map(({ lan }) => lan) : []))
  )
  // A node that stays a vRouter must not become the default route of its neighbours.
  const lans = next.lans.map((lan) =>
    routed.has(lan.name) && (lan.subnet ?? lan.ipv6) !== undefined ? { ...lan, gateway: noGateway } : lan
  )
  return { ...next, lans, entities }
}

function withKindOf(entity: TopologyEntity, former: TopologyEntity | undefined): TopologyEntity {
  if (former === undefined || former.kind === entity.kind) return entity
  // Another image or a configuration of FRR changes the kind, too, and restarts the machine anyway.
  const hasFrr = [former, entity].some(({ files }) => files.some(({ path }) => path === frrPath))
  if (hasFrr || imageNameOf(former.image) !== imageNameOf(entity.image)) return entity
  const { routing: _, ...rest } = entity
  return { ...rest, kind: former.kind, ...(former.routing === undefined ? {} : { routing: former.routing }) }
}
