/** The checks of a daemon of release 0.5.0 have no codes, so their names and texts must identify the problems. */
import type { Check } from '#api/results.ts'
import type { ProblemCode } from '#core/status/problems/codes.ts'

const codesOfFailures: Readonly<Record<string, ProblemCode>> = {
  identity: 'identity-damaged',
  'root key': 'root-key-damaged',
  secrets: 'secrets-exposed',
  settings: 'settings-invalid',
  'mesh port': 'mesh-port-unusable',
  'guest system': 'guest-system-missing',
  'neighbour table': 'neighbour-table-full'
}

export function withCode(check: Check): Check {
  const code = check.ok ? codeOfLimitation(check) : codeOfFailure(check)
  return code === undefined ? check : { ...check, code }
}

function codeOfFailure({ name, detail }: Check): ProblemCode | undefined {
  if (name.startsWith('pages of ')) return 'class-pages-down'
  if (name === 'disk') return detail.includes(' free for ') ? 'host-disk-full' : 'host-disk-unwritable'
  return codesOfFailures[name]
}

function codeOfLimitation({ name, limited, detail }: Check): ProblemCode | undefined {
  if (limited !== true) return undefined
  if (name === 'jails') return detail.startsWith('no machine') ? 'jails-unavailable' : 'host-unjailed'
  return name === 'identity' ? 'membership-ending' : undefined
}
