/** Declares the names that an owner adds to a private network, as files and records have them. core/names applies them. */
import { isName } from '../../base/name.ts'
import { isAddress } from '../../ip/address.ts'
import type { Words } from '../word-types.ts'

export const dnsLimits = {
  records: 200,
  /** Domains with name servers of their own. With the records, they fit the 256 domains of a link in systemd-resolved. */
  domains: 32,
  /** Addresses and members of one record or domain. */
  targets: 4,
  /** Domains that one member accepts. */
  accepted: 64
} as const

/** Addresses and names of members, by DNS name. */
export type DnsTargets = Readonly<Record<string, readonly string[]>>

export interface Dns {
  readonly records?: DnsTargets
  readonly servers?: DnsTargets
  /** The key behind the name of each member. A record has all of them. */
  readonly keys?: Readonly<Record<string, string>>
}

/** Returns whether a text is a DNS name in lower case, without a final dot. */
export function isDomain(text: string): boolean {
  return text.length <= 253 && /^([a-z\d_][a-z\d_-]{0,62}\.)*[a-z][a-z\d-]{0,62}$/.test(text)
}

export function withoutWildcard(name: string): string {
  return name.replace(/^\*\./, '')
}

const format = 2

const targets = {
  kind: 'list',
  max: dnsLimits.targets,
  of: {
    kind: 'text',
    hint: 'is neither an address nor the name of a member',
    isValid: (text: string) => isName(text) || isAddress(text)
  }
} as const

export const dnsWords: Words<Dns> = {
  records: {
    type: {
      kind: 'named',
      of: targets,
      max: dnsLimits.records,
      names: {
        isValid: (name) => name.includes('.') && isDomain(withoutWildcard(name)),
        remedy: 'write a full name in lower case, such as git.home.violin or "*.nas.home.violin"'
      }
    },
    brief: 'Addresses or members, by full name; `"*.nas.home.violin"` covers all names below',
    format
  },
  servers: {
    type: {
      kind: 'named',
      of: targets,
      max: dnsLimits.domains,
      names: { isValid: isDomain, remedy: 'write a domain in lower case, such as corp.example' }
    },
    brief: 'Name servers, as addresses or members, by the domain that they resolve',
    format
  },
  keys: {
    type: {
      kind: 'named',
      of: {
        kind: 'text',
        hint: 'is not a key: write it as `violin network export` prints it',
        isValid: (text) => /^[\w@-]{1,160}$/.test(text)
      },
      max: (dnsLimits.records + dnsLimits.domains) * dnsLimits.targets
    },
    brief: 'The key for which a member stands (default: the one that had the name when `dns:` first used it)',
    format
  }
}
