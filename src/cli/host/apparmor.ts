/** Compares the AppArmor profiles of this command and of its daemon. */
import { join } from 'node:path'
import { type Problem, problemOf } from '#core/status/problems/problem.ts'
import { profileOf, restrictsUserNamespaces } from '#process/confinement/apparmor.ts'
import { listeningProcess } from '#process/socket-owner.ts'
import { typedCommand } from './typed-command.ts'

/** Returns a problem if machines need the AppArmor profile, and this command has it, but the daemon does not. */
export function profileProblems(dir: string): Problem[] {
  if (!restrictsUserNamespaces() || profileOf(process.pid) !== 'violin') return []
  const daemon = listeningProcess(join(dir, 'api.sock'))
  if (daemon === undefined || profileOf(daemon) !== 'unconfined') return []
  const violin = typedCommand(dir)
  return [
    problemOf('apparmor-profile-missing', 'AppArmor', {
      detail: 'the daemon started without the profile violin, so it cannot start machines',
      remedy: `${violin} daemon --stop && ${violin} daemon --detach`
    })
  ]
}
