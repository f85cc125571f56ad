/** Decides which program a machine watches, and in which folder its programs begin. Pure. */
import type { SpecEntity } from '#core/spec/spec.ts'
import { type ImageProgram, programOf, withSettings } from '#images/container/program.ts'

/** What an image without a program stands for. */
const noProgram = programOf({ os: 'linux', architecture: '', rootfs: { diff_ids: [] } })

/** Returns the program of a machine; null: it has none. `ofImage`: the result of `imageProgram`. */
export function watchedProgram({ container }: SpecEntity, ofImage: ImageProgram | null): ImageProgram | null {
  const program = ofImage ?? (container?.plainImage === true ? withSettings(noProgram, container) : null)
  if (program === null || program.argv.length === 0) return null
  // These words replace the wait for the health check of the image.
  return (container?.ready ?? container?.service) === undefined ? program : { ...program, health: null }
}

/** Returns the folder in which `run:` and sessions begin; null: the usual one of the driver. */
export function startFolder({ container }: SpecEntity, ofImage: ImageProgram | null): string | null {
  return container?.workdir ?? ofImage?.folder ?? null
}
