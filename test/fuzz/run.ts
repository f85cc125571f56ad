/** Feeds decoders with inputs. The same seed and target always give the same inputs. */
import { Random } from '../../sim/random.ts'
import { inputFrom } from './mutate.ts'
import { type Target } from './target.ts'
import { applications } from './targets/applications.ts'
import { containers } from './targets/containers.ts'
import { controlPlane } from './targets/control-plane.ts'
import { dataPlane } from './targets/data-plane.ts'
import { debian } from './targets/debian.ts'
import { files } from './targets/files.ts'
import { guests } from './targets/guests.ts'
import { layers } from './targets/layers.ts'
import { liveness } from './targets/liveness.ts'
import { local } from './targets/local.ts'
import { messages } from './targets/messages.ts'
import { packets } from './targets/packets.ts'

/** All decoders of foreign data. */
export const targets: readonly Target[] = [
  ...controlPlane,
  ...messages,
  ...liveness,
  ...dataPlane,
  packets,
  ...local,
  ...files,
  ...applications,
  ...containers,
  ...layers,
  ...debian,
  ...guests
]

export interface Tally {
  inputs: number
  taken: number
}

/** A violated property, with the data to reproduce it. */
export class Finding extends Error {
  override readonly name = 'Finding'
  readonly input: Uint8Array

  constructor(target: Target, seed: number, index: number, input: Uint8Array, cause: unknown) {
    const shown = Buffer.from(input.subarray(0, 400)).toString('hex')
    super(
      `${target.name}: ${cause instanceof Error ? cause.message : String(cause)}\n` +
        `again: scripts/run test/fuzz/main.ts --seed ${seed} --only ${JSON.stringify(target.name)} --inputs ${index + 1}\n` +
        `input (${input.length} bytes): ${shown}`,
      { cause }
    )
    this.input = input
  }
}

/** Runs `count` inputs through one decoder. Throws {@link Finding}. Calls `alive` regularly. */
export async function fuzz(
  target: Target,
  seed: number,
  count: number,
  alive?: (inputs: number) => void
): Promise<Tally> {
  const random = new Random(seed, target.name)
  const tally = { inputs: 0, taken: 0 }
  for (let index = 0; index < count; index++) {
    const input = inputFrom(target.samples, target.form, target.maxBytes, random)
    try {
      const taken = target.decode(input)
      if (typeof taken === 'boolean' ? taken : await taken) tally.taken++
    } catch (error: unknown) {
      throw new Finding(target, seed, index, input, error)
    }
    tally.inputs++
    if ((index & 0xff) === 0) alive?.(index)
  }
  return tally
}

/** Distributes inputs over the decoders by weight, at least one each. */
export function shares(inputs: number, chosen: readonly Target[]): Map<Target, number> {
  const whole = chosen.reduce((sum, { weight }) => sum + weight, 0)
  return new Map(chosen.map((target) => [target, Math.max(1, Math.ceil((inputs * target.weight) / whole))]))
}
