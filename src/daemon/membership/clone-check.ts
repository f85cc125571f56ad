/**
 * Finds out at once whether another daemon uses this host's key. A host cannot dial its own id, so it asks members, which
 * compare the daemons behind all their connections to that id.
 */
import { randomUUID } from 'node:crypto'
import * as z from 'zod'
import type { HostId } from '#core/base/ids.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { encodeJson, jsonProtocol, parseJsonBytes } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { type Corrections, duplicateIdentityError } from './duplicate-identity.ts'

const maxAskedMembers = 8
/** Time limit for the answer on one connection. A connection from before a reboot never answers. */
const daemonTimeoutMs = 2_000
const checkTimeoutMs = 5_000

const daemonId = z.strictObject({ daemon: z.string().max(64) })
const idProtocol = jsonProtocol('daemon-id', z.strictObject({}), daemonId)
const checkProtocol = jsonProtocol('clone-check', daemonId, z.object({ hasClone: z.boolean() }))

interface Parts extends HostParts<'mesh' | 'records' | 'peers'> {
  readonly corrections: Corrections
}

export class CloneCheck {
  readonly #parts: Parts
  readonly #daemon = randomUUID()

  constructor(parts: Parts) {
    this.#parts = parts
    idProtocol.serve(parts.mesh, () => Promise.resolve({ daemon: this.#daemon }))
    checkProtocol.serve(parts.mesh, async ({ daemon }, from) => ({
      hasClone: await this.#hasOther(from, daemon)
    }))
  }

  /** Throws ViolinError `refused` if another daemon uses this host's key, for which a change would apply too. */
  async assertUnique(): Promise<void> {
    const { mesh, corrections } = this.#parts
    corrections.assertUnique()
    if (mesh.members().length === 0) await this.#dialAny()
    const signal = answerTimeout(checkTimeoutMs)
    const answers = await Promise.all(
      mesh
        .members()
        .slice(0, maxAskedMembers)
        .map((host) => checkProtocol.ask(mesh, host, { daemon: this.#daemon }, signal).catch(() => null))
    )
    if (answers.some((answer) => answer?.hasClone === true)) throw duplicateIdentityError()
  }

  async #dialAny(): Promise<void> {
    const { mesh, records, peers } = this.#parts
    const dials = [...records.view.members.keys()]
      .filter((host) => host !== mesh.self && !['dead', 'left'].includes(peers.stateOf(host)))
      .slice(0, maxAskedMembers)
      .map((host) => peers.connect(host))
    await Promise.any(dials).catch(() => undefined)
  }

  async #hasOther(host: HostId, daemon: string): Promise<boolean> {
    const answers = this.#parts.mesh.requestEach(
      host,
      'daemon-id',
      encodeJson({}),
      answerTimeout(daemonTimeoutMs)
    )
    const isOther = (answer: Promise<Uint8Array>): Promise<boolean> =>
      answer.then(
        (bytes) => daemonId.safeParse(parseJsonBytes(bytes)).data?.daemon !== daemon,
        () => false
      )
    return (await Promise.all(answers.map(isOther))).includes(true)
  }
}
