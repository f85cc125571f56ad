/** Lends meshes to the test files that call `sharedMesh`, each to one file at a time. They end with this process. */
import type { Lab } from '#test-mesh/lab.ts'
import { clientOf, createSharedMesh, remove } from '../support/world.ts'
import type { Result } from './run-job.ts'

export class Meshes implements AsyncDisposable {
  readonly #idle: Lab[] = []

  /** Runs a job with the name of a lab. The next job gets that lab without VIOLINs, unless this one failed. */
  async lend(job: (lab: string) => Promise<Result>): Promise<Result> {
    await using undo = new AsyncDisposableStack()
    const lab = undo.use(this.#idle.pop() ?? (await createSharedMesh()))
    const result = await job(lab.plan.name)
    if (result.failed > 0) return result
    for (const host of lab.hosts)
      for (const { id, mine } of await clientOf(host).list()) if (mine) await remove(host, id)
    undo.move()
    this.#idle.push(lab)
    return result
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const lab of this.#idle.splice(0)) await lab[Symbol.asyncDispose]()
  }
}
