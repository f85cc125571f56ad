/** What the words of a machine say about its watched program. */
import type { ContainerSettings } from './words.ts'

/** Returns whether the topology, and not the image, names the program. */
export function namesProgram({ entrypoint, command }: ContainerSettings = {}): boolean {
  return (entrypoint ?? command) !== undefined
}

/** `unless-ended`: as `on-failure`, but not after SIGINT or SIGTERM. */
export function respawnOf(container?: ContainerSettings): 'always' | 'on-failure' | 'never' | 'unless-ended' {
  return container?.respawn ?? (namesProgram(container) ? 'unless-ended' : 'never')
}

/** Returns whether a name can be that of a variable in `env:`. */
export function isVariableName(name: string): boolean {
  return /^[A-Za-z_][\w.-]*$/.test(name)
}

/** Shells drop variables with other names, so only the watched program gets those. */
export function isShellVariable(name: string): boolean {
  return /^[A-Za-z_]\w*$/.test(name)
}
