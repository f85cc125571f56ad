/** Explains that a host lacks the role for a command. */
import { ViolinError } from '../../base/errors.ts'
import type { ShareRole } from '../format/sharing-body.ts'

export interface OwnerState {
  readonly name: string
  readonly state: 'reachable' | 'unreachable' | 'left' | 'revoked'
}

export interface MissingRole {
  readonly violin: string
  /** Name of the host that runs the command. */
  readonly host: string
  readonly role: ShareRole | null
  readonly needed: ShareRole
  readonly owners: readonly OwnerState[]
  /** Another remedy, such as another host for the command. */
  readonly otherwise?: string
}

const remarks: Readonly<Record<OwnerState['state'], string>> = {
  reachable: '',
  unreachable: ' (unreachable)',
  left: ', which left the mesh',
  revoked: ' (revoked)'
}

/** Returns the error `not-owner`: the role that is needed, the owners, and how to get the role or recover. */
export function missingRoleError({
  violin,
  host,
  role,
  needed,
  owners,
  otherwise
}: MissingRole): ViolinError {
  const namesIn = (wanted: OwnerState['state']): string =>
    owners.flatMap(({ name, state }) => (state === wanted ? [name] : [])).join(' or ')
  const reachable = namesIn('reachable')
  const unreachable = namesIn('unreachable')
  const command = `violin share ${violin} --with ${host} --role ${needed}`
  const restore = 'run `violin restore FILE` here with the recovery file of its creator'
  const remedies =
    reachable !== ''
      ? [`run the command on ${reachable}`, `get the role: \`${command}\` on ${reachable}`]
      : unreachable !== ''
        ? [`start ${unreachable} and run \`${command}\` there`, restore]
        : [restore, `stop its machines on this host: violin refuse ${violin}`]
  const list = owners.map(({ name, state }) => name + remarks[state]).join(' and ')
  return new ViolinError(
    'not-owner',
    `${host} needs the role ${needed} and ${role === null ? 'has none' : `is ${role}`}: ${violin} belongs to ${list}`,
    [...remedies.slice(0, 1), ...(otherwise === undefined ? [] : [otherwise]), ...remedies.slice(1)].join(
      ', or '
    )
  )
}
