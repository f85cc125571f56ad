import { maxNameLength, numberedName } from '#core/base/name.ts'
import { tinyImage } from '#core/spec/image.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'

const suffix = '-internet'

/** Returns the topology with a jetway to the Internet on each of these vLANs that has IPv4, and no such jetway yet. */
export function withInternet(topology: Topology, lans: readonly string[]): Topology {
  const used = new Set([...topology.lans, ...topology.entities].map(({ name }) => name))
  const connected = topology.entities.flatMap(({ jetway, nics }) => (jetway?.toInternet === true ? nics : []))
  const jetways = topology.lans
    .filter(({ name, subnet }) => lans.includes(name) && subnet !== undefined)
    .filter(({ name }) => !connected.some(({ lan }) => lan === name))
    .map(({ name: lan }): TopologyEntity => {
      const name = numberedName(lan.slice(0, maxNameLength - suffix.length) + suffix, used)
      used.add(name)
      return {
        name,
        kind: 'jetway',
        driver: 'tap',
        image: tinyImage.name,
        memoryMiB: 1,
        nics: [{ name: 'lan', lan }],
        env: {},
        files: [],
        jetway: { mode: 'nat', bridge: '', toInternet: true, enabled: true }
      }
    })
  return { ...topology, entities: [...topology.entities, ...jetways] }
}
