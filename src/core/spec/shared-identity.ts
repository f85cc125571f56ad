/** Identifies a host's copies of the folders in `shared:`. */
import type { SharedFolder } from './spec.ts'

/** Returns a text that is equal for the folders that are one copy. Stored copies are named by its digest, so it must not change. */
export function sharedIdentity({ path, source, files, archive }: SharedFolder): string {
  const contents = archive?.stored?.hash ?? files.map((file) => [file.path, file.mode, file.stored?.hash])
  return JSON.stringify([source, source === '' ? path : '', contents])
}
