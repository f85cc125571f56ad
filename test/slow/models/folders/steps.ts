/** Runs one operation while programs write and the user edits, and checks the files afterwards. */
import { setTimeout as sleep } from 'node:timers/promises'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import type { LabHost } from '#test-mesh/host.ts'
import type { Lab } from '#test-mesh/lab.ts'
import type { Random } from '../../../../sim/random.ts'
import { exec, show, until } from '../../../support/world.ts'
import { type BoundLab, node } from './bound-lab.ts'
import { type Course, studentMachine } from './course.ts'

/** Before and after an operation, so that passes in the background run, too. */
const maxPauseMs = 4_000
/** Longer than a failover takes. */
const outageMs = 2.5 * hostLossTimeoutMs

export interface Scene {
  readonly mesh: Lab
  readonly host: LabHost
  readonly bound: BoundLab
  readonly course: Course
}

/** `noteRows` adds the rows that were acknowledged to the model. */
type Operation = (scene: Scene, noteRows: () => Promise<void>) => Promise<unknown>

const labOperations: Readonly<Record<string, Operation>> = {
  save: ({ host }) => host.violin('save', 'bound'),
  restart: ({ host }) => host.violin('restart', node),
  async stop({ host, bound }, noteRows) {
    await host.violin('stop', node)
    await noteRows()
    bound.checkMirror()
    await host.violin('start', node)
  },
  async move({ host }) {
    await host.violin('migrate', node, '--to', (await hostOfNode(host)) === 'h1' ? 'h2' : 'h1')
  },
  async reboot(scene) {
    const { hosts } = scene.mesh
    await Promise.all(hosts.map((one) => one.killAll()))
    await Promise.all(hosts.map((one) => one.startDaemon()))
    await recover(scene)
  },
  async 'switch-off'(scene) {
    const failing = scene.mesh.host(await hostOfNode(scene.host))
    await failing.killAll()
    await sleep(outageMs)
    await failing.startDaemon()
    await recover(scene)
  },
  async cut(scene) {
    const failing = scene.mesh.host(await hostOfNode(scene.host))
    failing.disconnect()
    await sleep(outageMs)
    failing.reconnect()
    await recover(scene)
  },
  async down({ host, bound }, noteRows) {
    await host.violin('down', 'bound')
    await noteRows()
    bound.checkMirror()
    await bound.up()
  }
}

async function hostOfNode(host: LabHost): Promise<string> {
  return (await show(host, 'bound')).entities.find(({ name }) => name === 'n1')?.host ?? 'h1'
}

async function recover({ mesh, host, course }: Scene): Promise<void> {
  await mesh.waitUntilConverged()
  for (const target of [node, studentMachine])
    await until(
      `the start of ${target}`,
      () => exec(host, target, 'true'),
      ({ status }) => status === 0,
      120_000
    )
  if (course.writers.rowCount > 0) await course.check()
}

export const operationNames: readonly string[] = [...Object.keys(labOperations), 'update']

export async function playStep(scene: Scene, name: string, random: Random): Promise<void> {
  const { bound, course } = scene
  const operation = labOperations[name]
  const subject = operation === undefined ? course : bound
  const beforeMs = random.below(maxPauseMs)
  const afterMs = random.below(maxPauseMs / 2)
  const noteRows = await subject.writers.start()
  {
    using _user = subject === bound ? bound.user.work(random) : null
    await sleep(beforeMs)
    await (operation === undefined ? course.update(random) : operation(scene, noteRows))
    await sleep(afterMs)
  }
  await noteRows()
  await subject.check()
}
