/** Checks the private networks of this host, and the exit that it uses. */
import { unblockRemedy } from '../../doors/exit-guard.ts'
import { type Check, checkOf, found, passed } from './check.ts'
import type { ExitFacts, Facts, NetworkFacts, ReceivedRequestFacts } from './facts.ts'
import { type Problem, problemOf } from './problem.ts'

/** Returns the subject of the problems of a private network. */
export function networkSubject(name: string): string {
  return `private network ${name}`
}

export function networkChecks({ networks }: Facts): Check[] {
  return networks.flatMap(checkNetwork)
}

function checkNetwork({ name, address, detached, diagnoses = {} }: NetworkFacts): Check[] {
  const subject = networkSubject(name)
  const { trouble, failures = [], routeWarnings = [] } = diagnoses
  const limitations = [
    ...failures.map(checkOf),
    ...routeWarnings.map((warning) => found('route-hides-gateway', subject, warning))
  ]
  if (trouble !== undefined) return [found('network-without-vswitch', subject, trouble), ...limitations]
  if (detached !== null) {
    const remedy = `remove the cause, and see \`violin network show ${name}\``
    return [found('network-detached', subject, { detail: detached, remedy })]
  }
  return address === null ? [] : [passed(subject, `attached as ${address}`), ...limitations]
}

/** Returns the command that approves a host. It has the key, because another host could take the name. */
export function approvalCommand(network: string, { lan, id }: ReceivedRequestFacts): string {
  return `violin offer ${network}/${lan} --to ${id}`
}

export function joinRequestProblems({ id, networks, sentRequests }: Facts): Problem[] {
  const received = networks.flatMap(({ name, requests = [] }) =>
    requests.map((request) =>
      problemOf('join-requested', networkSubject(name), {
        detail: `${request.name} asks to join, with the key ${request.id}; the request expires on ${request.expiresAt}`,
        remedy: `approve with \`${approvalCommand(name, request)}\`, or add --withdraw to refuse`
      })
    )
  )
  const sent = sentRequests.map(({ name, owner, expiresAt }) =>
    problemOf('join-waiting', networkSubject(name), {
      detail: `this host waits for approval, with the key ${id}; the request expires on ${expiresAt}`,
      remedy: `see \`violin status\` on ${owner}, or withdraw the request: violin network leave ${name}`
    })
  )
  return [...received, ...sent]
}

export function exitChecks({ exit }: Facts): Check[] {
  if (exit === null) return []
  const detail = describeExitUse(exit)
  if (exit.blocked === null) return [passed('exit', detail)]
  return [found('exit-blocked', 'exit', { detail, remedy: unblockRemedy })]
}

export function describeExitUse({ network, through, blocked }: ExitFacts): string {
  return blocked === null
    ? `this host reaches the Internet through ${through} of ${network}`
    : `traffic to the Internet is blocked: ${blocked}`
}
