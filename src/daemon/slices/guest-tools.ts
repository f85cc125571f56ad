/** Finds the commands of busybox, which every machine has whatever its image. */
import { toolsFolder } from '#images/layout.ts'

/** Returns their folder inside a machine. The image `tiny` has no hash. */
export function toolsOf({ hash }: { readonly hash: string | null }): string {
  return hash === null ? '/bin' : `/${toolsFolder}`
}
