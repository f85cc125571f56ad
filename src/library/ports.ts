/** Finds the published ports of a VIOLIN, and moves those of a temporary host to free ports of loopback. */
import type { AdaptTopology } from '#api/client.ts'
import type { Show } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { printable } from '#core/base/printable.ts'
import { parsePublishedPort, type PublishedPort } from '#core/spec/published-port.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'

type Target = Pick<PublishedPort, 'entity' | 'target' | 'protocol'>

/** Returns the first port of the host that leads to a port of a machine. Throws ViolinError `usage`. */
export function findPort({ name, jetways }: Show, wanted: Target): number {
  const published = jetways.flatMap(({ ports = [] }) =>
    ports.flatMap((text) => parsePublishedPort(text) ?? [])
  )
  const found = published.find((port) => formatTarget(port) === formatTarget(wanted))
  if (found !== undefined) return found.port
  const others =
    published.length === 0
      ? ''
      : `, or choose one of ${nearestNames(formatTarget(wanted), published.map(formatTarget))}`
  throw new ViolinError(
    'usage',
    `${name} does not publish ${printable(formatTarget(wanted))}`,
    `add it to \`ports:\` of the machine${others}`
  )
}

/** Returns a function that moves each published port to a port of 127.0.0.1 from `reserve`, at each call to the same one. */
export function moveToLoopback(reserve: () => Promise<number>): AdaptTopology {
  const reserved = new Map<string, Promise<number>>()
  return async (topology) => {
    const seen: string[] = []
    const movePort = async (text: string): Promise<string> => {
      const port = parsePublishedPort(text)
      if (port === null) return text
      const target = formatTarget(port)
      // Several ports can lead to one target.
      const key = `${topology.name} ${target} ${seen.filter((one) => one === target).length}`
      seen.push(target)
      if (!reserved.has(key)) reserved.set(key, reserve())
      return `127.0.0.1:${await reserved.get(key)}:${target}`
    }
    const moveOf = async (entity: TopologyEntity): Promise<TopologyEntity> => {
      if (entity.jetway?.ports === undefined) return entity
      const ports = await Promise.all(entity.jetway.ports.map(movePort))
      return { ...entity, jetway: { ...entity.jetway, ports } }
    }
    return { ...topology, entities: await Promise.all(topology.entities.map(moveOf)) }
  }
}

function formatTarget({ entity, target, protocol }: Target): string {
  return `${entity}:${target}${protocol === 'tcp' ? '' : `/${protocol}`}`
}
