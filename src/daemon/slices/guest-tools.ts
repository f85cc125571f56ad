/** Finds the commands of busybox, which every machine has whatever its image. */
import { toolsFolder } from '#images/layout.ts'

/** Returns their folder inside a machine. The image `tiny` has no hash. */
export function toolsOf({ hash }: { readonly hash: string | null }): string {
  return hash === null ? '/bin' : `/${toolsFolder}`
}

/** Returns the command that runs a script with only these commands. */
export function scriptCommand(
  image: { readonly hash: string | null },
  script: string,
  args: readonly string[]
): string[] {
  const tools = toolsOf(image)
  return [`${tools}/sh`, '-c', `PATH=${tools}\n${script}`, 'sh', ...args]
}
