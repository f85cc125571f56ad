/** Declares the access rules of a private network, as files and records have them. core/access applies them. */
import { isName } from '../../base/name.ts'
import { isAddress, isPrefix } from '../../ip/address.ts'
import { recordFormats } from '../record-formats.ts'
import type { Words } from '../word-types.ts'
import { isSinglePort, portRangeOf } from './ports.ts'

export const accessLimits = {
  rules: 1_000,
  tests: 1_000,
  groups: 256,
  /** Names in one group, and in all rules together. */
  names: 2_000,
  /** Sources, destinations or ports of one rule. */
  perRule: 64
} as const

/** Stands for all members, devices and machines of the private network. */
export const allMembers = 'members'
/** Stands for all public addresses, which members reach through an exit. */
export const internet = 'internet'

export interface AccessRule {
  readonly from: readonly string[]
  readonly to: readonly string[]
  /** Absent: all protocols. */
  readonly ports?: readonly string[]
  /** Absent: allow. */
  readonly action?: 'deny'
}

export interface AccessTest {
  readonly from: string
  readonly to: string
  readonly allow?: readonly string[]
  readonly deny?: readonly string[]
}

export interface Access {
  /** Only in a topology: it removes the rules. */
  readonly default?: 'allow'
  readonly groups?: Readonly<Record<string, readonly string[]>>
  /** The subnets whose hosts can open connections, by the member or group that routes them. */
  readonly sites?: Readonly<Record<string, readonly string[]>>
  /** The subnets within which each member or group may offer routes, besides its `sites`. Absent: all may offer any. */
  readonly routes?: Readonly<Record<string, readonly string[]>>
  readonly rules?: readonly AccessRule[]
  readonly tests?: readonly AccessTest[]
  readonly vswitch?: readonly string[]
  /** The key behind each name. A record has all of them. */
  readonly keys?: Readonly<Record<string, string>>
}

const format: number = recordFormats.networkAccess

const text = (hint: string, ...forms: ((text: string) => boolean)[]) =>
  ({ kind: 'text', hint, isValid: (value: string) => forms.some((isValid) => isValid(value)) }) as const
const list = <T>(of: T, max: number = accessLimits.perRule) => ({ kind: 'list', of, max }) as const

const name = text('is not a name: write that of a member, a device or a group', isName)
const endOfRule = text('is not a name, an address or a subnet', isName, isAddress, isPrefix)
const endOfTest = text('is not a name or an address', isName, isAddress)
const range = text(
  'is not a port: write `22`, `53/udp`, `8000-8100` or `icmp`',
  (value) => portRangeOf(value) !== null
)
const port = text('is not one port: write `22`, `53/udp` or `icmp`', isSinglePort)
const key = text('is not a key: write it as `violin network export` prints it', (value) =>
  /^[\w@-]{1,160}$/.test(value)
)
const subnetsByRouter = {
  kind: 'named',
  of: list(text('is not a subnet: write it as 192.168.7.0/24', isPrefix)),
  max: accessLimits.names
} as const

const accessRuleWords: Words<AccessRule> = {
  from: {
    type: list(endOfRule),
    brief: 'Members, devices, groups, `members`, or addresses and subnets of `sites`',
    isRequired: true,
    format
  },
  to: {
    type: list(endOfRule),
    brief: 'As `from`; also `internet`, and addresses or subnets behind routers and exits',
    isRequired: true,
    format
  },
  ports: {
    type: list(range),
    brief: 'Such as 22, 8000-8100, 53/udp, or all of `tcp`, `udp` or `icmp` (default: all traffic)',
    format
  },
  action: { type: { kind: 'choice', choices: ['deny'] }, usual: 'allow', brief: 'Default: allow', format }
}

const accessTestWords: Words<AccessTest> = {
  from: {
    type: endOfTest,
    brief: 'A member, a device, each one of a group, or an address of `sites`',
    isRequired: true,
    format
  },
  to: {
    type: endOfTest,
    brief: 'As `from`; also `internet`, or an address behind a router or an exit',
    isRequired: true,
    format
  },
  allow: { type: list(port), brief: 'Ports that the rules must allow', format },
  deny: { type: list(port), brief: 'Ports that the rules must deny', format }
}

export const accessWords: Words<Access> = {
  default: {
    type: { kind: 'choice', choices: ['allow'] },
    usual: 'deny',
    brief: '`allow`, without other keywords, removes all rules',
    format
  },
  groups: {
    type: { kind: 'named', of: list(name, accessLimits.names), max: accessLimits.groups },
    brief: 'Members and devices, by the name of their group',
    format
  },
  sites: {
    type: subnetsByRouter,
    brief: 'Subnets whose hosts can open connections, by the member that routes them with `--site-to-site`',
    format: recordFormats.siteRules
  },
  routes: {
    type: subnetsByRouter,
    brief:
      'Subnets within which a member or group may offer routes, besides its `sites` (default: all may offer any)',
    format: recordFormats.routeRules
  },
  rules: {
    type: list({ kind: 'map', words: accessRuleWords } as const, accessLimits.rules),
    brief: 'The first matching rule decides about a connection; without one it is denied',
    format
  },
  tests: {
    type: list({ kind: 'map', words: accessTestWords } as const, accessLimits.tests),
    brief: '`plan` and `up` refuse rules that fail one of these',
    format
  },
  vswitch: {
    type: list(name),
    brief: 'The members that are trusted to run the vSwitch (default: all)',
    format
  },
  keys: {
    type: { kind: 'named', of: key, max: accessLimits.names },
    brief:
      'The key for which a name stands (default: the one that had the name when the rules first used it)',
    format
  }
}
