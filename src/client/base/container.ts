/** The container of the Dockerfile. Its entry point, scripts/container-init, runs the daemon of root's folder. */
import { existsSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { withProgressLine } from '#terminal/progress-line.ts'
import { waitUntilServing } from './background.ts'
import { systemDir } from './systemd.ts'

/** The entry point starts the daemon when this file exists, and removes it when the daemon has ended. */
const request = '/run/violin-container/start'

export function isStartedByContainer(dir: string): boolean {
  return dir === systemDir && existsSync(dirname(request))
}

/** Starts the daemon unless it runs, and waits until it answers. Throws ViolinError `not-running`. */
export async function startInContainer(dir: string): Promise<void> {
  writeFileSync(request, '')
  const serving = waitUntilServing(dir, () => !existsSync(request))
  if (!(await withProgressLine('starting the daemon', serving)))
    throw new ViolinError('not-running', 'the daemon has ended', 'see `docker logs` of this container')
}
