/**
 * Generates the script that waits until the program of a container image has finished its start. Labs configure a container
 * about a second after it was created, but a virtual machine starts processes many times slower.
 */
import { withVariables } from '#core/base/shell.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsFolder } from '#images/layout.ts'
import { readShellFile } from '#process/shell-file.ts'
import { pidPath } from '../program-script.ts'

const maxStartupMs = 30_000
const pollMs = 200
const quietPolls = 3

/** Returns nothing for a machine without a container image, with a check that tells when it is ready, and for a service. */
export function startupWait({ container }: SpecEntity, program: ImageProgram | null): string {
  if (
    program?.health !== null ||
    (container?.ready ?? container?.service) !== undefined ||
    container?.plainImage === true
  )
    return ''
  const script = withVariables(readShellFile('startup-wait.sh', import.meta.url), {
    tools: `/${toolsFolder}`,
    pid_file: pidPath,
    quiet_polls: quietPolls,
    poll_us: pollMs * 1_000,
    max_seconds: maxStartupMs / 1_000
  })
  return `${script}\n`
}
