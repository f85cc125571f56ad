/** What goes wrong while an operation runs. */
import { kill } from '#process/process-id.ts'
import { injectFault, slicesOf } from '../attacks/chaos/hosts.ts'
import type { FaultKind } from '../attacks/chaos/script.ts'
import type { World } from './world.ts'

/** Ends a fault. The run starts all daemons again afterwards. */
type Heal = () => unknown

export interface Fault {
  readonly weight: number
  /**
   * When it may end machines. `at-once`, `if-long`: those of its host; `if-long` is a silence after which other hosts
   * take over. `all`: those of all hosts.
   */
  readonly ends: 'never' | 'if-long' | 'at-once' | 'all'
  /** It is over at once. */
  readonly isInstant?: true
  /** It concerns the path between two hosts. */
  readonly isBetween?: true
  readonly inject: (world: World, host: string, other: string) => Heal | void | Promise<Heal | void>
}

export const faults: Readonly<Record<string, Fault>> = {
  'kill-command': { weight: 2, ends: 'never', isInstant: true, inject: (world) => world.killCommand() },
  'kill-daemon': { weight: 4, ends: 'if-long', inject: ({ lab }, host) => lab.host(host).killDaemon() },
  'kill-slice': {
    weight: 2,
    ends: 'at-once',
    isInstant: true,
    inject: ({ lab }, host) => {
      for (const slice of slicesOf(lab.host(host))) kill(slice, 'SIGKILL')
    }
  },
  'kill-host': { weight: 2, ends: 'at-once', inject: ({ lab }, host) => lab.host(host).killAll() },
  'power-cut': {
    weight: 0.5,
    ends: 'all',
    inject: async ({ lab }) => {
      await Promise.all(lab.hosts.map((host) => host.killAll()))
    }
  },
  'full-disk': { weight: 3, ends: 'never', inject: ({ disks }, host) => disks.fill(host) },
  partition: { weight: 2, ends: 'if-long', inject: (world, host) => ofChaos('cut', world, host, host) },
  stall: { weight: 1, ends: 'if-long', inject: (world, host) => ofChaos('stall', world, host, host) },
  'cut-apart': {
    weight: 1,
    ends: 'if-long',
    isBetween: true,
    inject: (world, host, other) => ofChaos('one-way', world, host, other)
  }
}

function ofChaos(kind: FaultKind, { lab }: World, host: string, other: string): Promise<Heal> {
  return injectFault({ kind, atMs: 0, forMs: 0, host: 0, other: 1 }, [lab.host(host), lab.host(other)])
}
