/** Chooses the command with which a check examines a machine, and the judge of its output. */
import { ViolinError } from '../base/errors.ts'
import type { Condition, Reachable, Resolves, Unreachable } from '../spec/check.ts'
import { judgeNeighbour, neighboursCommand } from './neighbours.ts'
import { describeStatus, excerpt, judgeOutput, type Output } from './output.ts'
import { addressesOf, belongsTo, canonicalAddress, type Ports } from './places.ts'
import { fail, pass, type Verdict } from './report.ts'
import { judgeRoute } from './routes.ts'

export interface Query {
  readonly argv: readonly string[]
  readonly judge: (output: Output) => Verdict
}

/** `tools` is the folder of busybox in the machine. Throws ViolinError. */
export function queryOf(
  check: Exclude<Condition, Reachable | Unreachable>,
  tools: string,
  network: Ports
): Query {
  const shell = (command: string): string[] => [`${tools}/sh`, '-c', command]
  const ifRan = (judge: (stdout: string) => Verdict): Query['judge'] => {
    return (output) => (output.status === 0 ? judge(output.stdout) : fail(describeStatus(output)))
  }
  if (check.kind === 'run')
    return { argv: ['/bin/sh', '-c', check.command], judge: (one) => judgeOutput(check, one) }
  if (check.kind === 'dns') return dnsQuery(check, tools, network)
  if (check.kind === 'route') {
    // Only the `ip` of iproute2 prints protocols and multipath routes. The shell of busybox would prefer its own.
    const find = `for ip in /sbin/ip /usr/sbin/ip /usr/bin/ip /bin/ip ${tools}/ip; do [ -x $ip ] && break; done`
    const argv = shell(`${find}; exec $ip -${check.prefix.includes(':') ? 6 : 4} route show`)
    return { argv, judge: ifRan((table) => judgeRoute(check, table, network)) }
  }
  const argv = ['vtysh', '-c', neighboursCommand(check)]
  return { argv, judge: ifRan((stdout) => judgeNeighbour(check, stdout, network)) }
}

function dnsQuery(check: Resolves, tools: string, network: Ports): Query {
  const { query, server, answer, ipv6 = canonicalAddress(answer ?? '')?.includes(':') } = check
  const [address] = server === undefined ? [] : addressesOf(network, server)
  if (server !== undefined && (address === undefined || (address.startsWith('fe80:') && address !== server)))
    throw new ViolinError('refused', `the topology gives ${server} no address`, 'name its address')
  const type = ipv6 === true ? 'aaaa' : 'a'
  return {
    argv: [`${tools}/nslookup`, `-type=${type}`, query, ...(address === undefined ? [] : [address])],
    judge: ({ stdout, stderr }) => {
      // The address of the server follows `Server:`, not `Name:`.
      const answers = Array.from(stdout.matchAll(/^Name:.*\nAddress: (\S+)$/gm), ([, one]) => one)
      if (answers.length === 0) {
        const reason = `${stdout}\n${stderr}`.split('\n').filter((line) => !/^(?:Server|Address):/.test(line))
        return fail(`no answer: ${excerpt(reason.join(' '))}`)
      }
      const isRight = answer === undefined || answers.some(belongsTo(network, answer))
      const list = excerpt(answers.join(', '))
      return isRight ? pass(`the answer is ${list}`) : fail(`another answer: ${list}`)
    }
  }
}
