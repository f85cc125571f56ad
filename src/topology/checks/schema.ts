/** Schema of `checks:`, in a topology file or in a file of its own. */
import * as z from 'zod'
import { formatDuration, parseDurationMs } from '#core/base/duration.ts'
import {
  defaultDeadlineMs,
  maxCheckCommand,
  maxCheckHint,
  maxCheckPoints,
  maxDeadlineMs,
  type RouteProtocol,
  routeProtocols
} from '#core/spec/check.ts'
import { asNumber, booleanScalar, integerBetween } from '../scalars.ts'

/** A check in the file. */
export interface FileCheck {
  readonly from: string
  readonly reachable?: string
  readonly unreachable?: string
  readonly route?: string
  readonly bgp?: string
  readonly ospf?: string
  readonly dns?: string
  readonly run?: string
  readonly ipv6?: boolean
  readonly tcp?: number
  readonly path?: readonly string[]
  readonly unsent?: boolean
  readonly via?: string
  readonly protocol?: RouteProtocol
  readonly server?: string
  readonly answer?: string
  readonly status?: number | 'any'
  readonly contains?: string
  readonly matches?: string
  readonly json?: unknown
  readonly points?: number
  readonly hint?: string
  readonly deadline?: string
}

const text = z.string().min(1).max(256)
const optional = <T extends z.ZodType>(schema: T, description: string): z.ZodExactOptional<T> =>
  schema.exactOptional().meta({ description })

const check = z.strictObject({
  from: text.meta({ description: 'The machine that probes, or is examined' }),
  reachable: optional(text, 'A machine, `MACHINE:NIC` or an address that must answer a probe'),
  unreachable: optional(text, 'The same, but it must not answer. Runs after all other checks have passed'),
  route: optional(text, 'A network such as 10.1.0.0/16, or `default`, that must be in the routing table'),
  bgp: optional(text, 'A machine or address with which a BGP session must be established'),
  ospf: optional(text, 'A machine, address or router id with which an OSPF adjacency must be full'),
  dns: optional(text, 'A name that DNS must resolve'),
  run: optional(z.string().min(1).max(maxCheckCommand), 'A command of the shell that must succeed'),
  ipv6: optional(booleanScalar, 'Uses the IPv6 addresses of machines, OSPFv3, and AAAA records'),
  tcp: optional(integerBetween(1, 65_535), 'Probes with a connection to this port, instead of a ping'),
  path: optional(z.array(text).max(255), 'For `reachable`: all machines between the two ends, in order'),
  unsent: optional(booleanScalar, 'For `unreachable`: also passes if no probe leaves the sender'),
  via: optional(text, 'For `route`: the machine or address of a next hop'),
  protocol: optional(z.enum(routeProtocols), 'For `route`: its origin'),
  server: optional(text, 'For `dns`: the machine or address to ask (default: that of resolv.conf)'),
  answer: optional(text, 'For `dns`: the machine or address that must be among the answers'),
  status: optional(
    z.union([integerBetween(0, 255), z.literal('any')]),
    'For `run`: the exit status, or `any` (default: 0)'
  ),
  contains: optional(text, 'For `run`: a text that must be in the output'),
  matches: optional(text, 'For `run`: a regular expression (RE2) that must match in the output'),
  json: optional(z.unknown(), 'For `run`: keys, list entries and values that the JSON output must have'),
  points: optional(
    z.preprocess(asNumber, z.number().min(0).max(maxCheckPoints)),
    'Points if it passes (default: 1)'
  ),
  hint: optional(z.string().max(maxCheckHint), 'Advice that is shown unless it passes'),
  deadline: optional(
    z
      .string()
      .refine(
        (time) => (parseDurationMs(time) ?? Infinity) <= maxDeadlineMs,
        `is not a duration from 0s to ${formatDuration(maxDeadlineMs)}`
      ),
    `Time during which it is retried (default: ${formatDuration(defaultDeadlineMs)})`
  )
})

export const checkKeys: readonly string[] = Object.keys(check.shape)

export const fileChecks: z.ZodType<Readonly<Record<string, FileCheck>>> = z.record(z.string(), check)
