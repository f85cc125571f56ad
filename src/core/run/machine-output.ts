/** The pipes in a machine whose content its host stores as the machine's log. */

/**
 * `program`: the watched program or the init, and /proc/1/fd/1. `script`: `run:` and its background programs. `service`: FRR, Click
 * and their start. Each has its own pipe, so that a failure quotes only the output of what has failed. Stored logs contain the positions.
 */
export const outputSources = ['program', 'script', 'service'] as const
export type OutputSource = (typeof outputSources)[number]

/** Returns the path of a named pipe. The scripts of src/guest repeat these paths. */
export function outputPipe(source: OutputSource): string {
  return `/run/violin/output.${source}`
}
