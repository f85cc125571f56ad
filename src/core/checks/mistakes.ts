/** Finds values of a check with which it could never pass, or never fail. */
import { printable } from '../base/printable.ts'
import { closestMatch } from '../base/suggest.ts'
import { parseNetwork } from '../ip/networks.ts'
import { type Check, maxCheckName } from '../spec/check.ts'
import { patternProblem } from './pattern.ts'

export interface Mistake {
  /** The field of the check. */
  readonly field: string
  readonly problem: string
  readonly remedy: string
}

/** Returns the first mistake; null: there is none. Without `entities`, all names of machines are valid. */
export function findMistake(check: Check, entities?: readonly string[]): Mistake | null {
  const { name, from } = check
  if (name.trim() === '' || name.length > maxCheckName || printable(name) !== name)
    return {
      field: 'name',
      problem: 'not a valid name for a check',
      remedy: `use one line of 1 to ${maxCheckName} characters`
    }
  const machines = [['from', from], ...('path' in check ? check.path : []).map((one) => ['path', one])]
  for (const [field, text] of Object.entries(placesOf(check))) {
    if (text === undefined || (!text.includes('/') && parseNetwork(text) !== null)) continue
    if (!/^[a-z\d-]+(?::[\w.-]+)?$/.test(text))
      return {
        field,
        problem: `${quote(text)} is neither a machine nor an address`,
        remedy: 'write it as r1, r1:eth0 or 10.0.0.1'
      }
    const [machine = ''] = text.split(':')
    if (field === 'to' && machine === from)
      return { field, problem: `${from} is both ends of the probe`, remedy: 'name another machine' }
    machines.push([field, machine])
  }
  for (const [field = '', machine = ''] of machines) {
    if (entities === undefined || entities.includes(machine)) continue
    const meant = closestMatch(machine, entities)
    const remedy = meant === null ? 'name a machine of the topology' : `did you mean ${meant}?`
    return { field, problem: `no machine ${printable(machine)}`, remedy }
  }
  return mistakeOfKind(check)
}

/** Returns the fields that name a machine, a vNIC or an address. */
function placesOf(check: Check): Readonly<Record<string, string | undefined>> {
  if ('to' in check) return { to: check.to }
  if ('neighbour' in check) return { neighbour: check.neighbour }
  if (check.kind === 'dns') return { server: check.server, answer: check.answer }
  return check.kind === 'route' ? { via: check.via } : {}
}

function mistakeOfKind(check: Check): Mistake | null {
  if (check.kind === 'route' && parseNetwork(check.prefix) === null)
    return {
      field: 'prefix',
      problem: `${quote(check.prefix)} is not a network`,
      remedy: 'write it as 10.1.0.0/16 or fd00::/64'
    }
  if (check.kind === 'dns' && !/^\w[\w.-]*$/.test(check.query))
    return {
      field: 'query',
      problem: `${quote(check.query)} is not a DNS name`,
      remedy: 'write it as www.example.org'
    }
  if (check.kind !== 'run') return null
  const problem = check.matches === undefined ? null : patternProblem(check.matches)
  if (problem !== null)
    return { field: 'matches', problem, remedy: 'use the syntax of RE2, or `contains:` for a plain text' }
  if (check.status === 'any' && (check.contains ?? check.matches ?? check.json) === undefined)
    return { field: 'status', problem: 'the check cannot fail', remedy: 'add contains, matches or json' }
  return null
}

function quote(text: string): string {
  return `"${printable(text)}"`
}
