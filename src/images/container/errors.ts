/** The errors of container images that cannot be imported. */
import { ViolinError } from '#core/base/errors.ts'

export const smallerImage = 'make a smaller image, for instance from a slim base'

/** Returns the error for an archive that breaks the rules of its format. */
export function imageError(why: string, cause?: unknown): ViolinError {
  return new ViolinError('refused', why, 'save the image again, with docker, podman or buildah', { cause })
}
