/** Runs scripts with the commands of busybox, which every machine has whatever its image. */
import type { SpecEntity } from '#core/spec/spec.ts'
import { toolsOf } from '#images/layout.ts'

/** Returns the command that runs a script with only these commands. */
export function scriptCommand(
  entity: Pick<SpecEntity, 'image' | 'usr'>,
  script: string,
  args: readonly string[]
): string[] {
  const tools = toolsOf(entity)
  return [`${tools}/sh`, '-c', `PATH=${tools}\n${script}`, 'sh', ...args]
}
