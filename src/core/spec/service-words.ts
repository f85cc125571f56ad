/** Declares the word `service:`, which makes the program of a machine behave as a service of Compose. */
import { parseDurationMs } from '../base/duration.ts'
import { isAddress } from '../ip/address.ts'
import { isLongAlias } from './aliases.ts'
import { linuxCapabilities } from './capability-names.ts'
import { specLimits } from './limits.ts'
import { recordFormats } from './record-formats.ts'
import type { Words } from './word-types.ts'

/** What a service waits for before it starts. The last two are `healthy` and `completed`, but a failure also ends the wait. */
export const conditions = ['started', 'healthy', 'completed', 'checked', 'ended'] as const
export type Condition = (typeof conditions)[number]

/** The limits of setrlimit(2), each at its number. */
export const limitNames: readonly string[] =
  'cpu fsize data stack core rss nproc nofile memlock as locks sigpending msgqueue nice rtprio rttime'.split(
    ' '
  )

/** An absent field has the value of the image, or else Docker's default. */
export interface HealthSettings {
  /** Empty: the service has no check. */
  readonly test?: readonly string[]
  readonly interval?: string
  readonly timeout?: string
  readonly startPeriod?: string
  readonly startInterval?: string
  readonly retries?: number
}

export interface ServiceSettings {
  readonly healthcheck?: HealthSettings
  /** Without `SIG`. */
  readonly stopSignal?: string
  readonly stopGrace?: string
  /** Limits `respawn: on-failure`. */
  readonly maxRestarts?: number
  /** Each as `SOFT:HARD`; -1 is no limit. */
  readonly ulimits?: Readonly<Record<string, string>>
  readonly sysctls?: Readonly<Record<string, string>>
  /** Each as `NAME=ADDRESS`. */
  readonly hosts?: readonly string[]
  readonly groups?: readonly string[]
  readonly capDrop?: readonly string[]
  /** Counts only with `capDrop`, because root otherwise has all capabilities. */
  readonly capAdd?: readonly string[]
  /** The variables whose names `env:` does not accept, each as `NAME=VALUE`. */
  readonly env?: readonly string[]
  readonly tty?: true
  /** The servers for names outside of the VIOLIN; absent: those of the jetway to the Internet. */
  readonly dns?: readonly string[]
  readonly dnsSearch?: readonly string[]
  readonly dnsOptions?: readonly string[]
  /** The aliases that exist only on some vLANs, each as `ALIAS=LAN`. */
  readonly localAliases?: readonly string[]
  /** The program runs only in a session without a command, which has its input and output. */
  readonly oneOff?: true
}

const format = recordFormats.services
const usualGraceMs = 10_000
const maxEntries = 256
/** A timer of Node ends at once above 24 days. */
const maxDurationMs = 7 * 86_400_000

const text = (isValid: (text: string) => boolean, hint: string) => ({ kind: 'text', isValid, hint }) as const
const list = <T>(of: T) => ({ kind: 'list', of, max: maxEntries }) as const

const duration = text(
  (value) => (parseDurationMs(value) ?? Infinity) <= maxDurationMs,
  'is not a time of up to a week: write it as 500ms, 10s or 1m30s'
)
const capabilities = list(
  text((name) => name === 'ALL' || linuxCapabilities.includes(name), 'is not a capability of Linux')
)

export function isSignal(name: string): boolean {
  const names =
    /^(?:HUP|INT|QUIT|ILL|TRAP|ABRT|BUS|FPE|KILL|USR[12]|SEGV|PIPE|ALRM|TERM|CHLD|CONT|STOP|TSTP|URG|XCPU|XFSZ|WINCH|PWR|SYS)$/
  return names.test(name) || /^(?:[1-9]\d?|RTMIN(?:\+\d\d?)?|RTMAX(?:-\d\d?)?)$/.test(name)
}

function isHostRow(row: string): boolean {
  const [name = '', address = '', rest] = row.split('=')
  return isLongAlias(name) && isAddress(address) && rest === undefined
}

/** Returns whether a program can get a variable of this name. */
export function isPassableName(name: string): boolean {
  return /^[^\s\0=-][^\0=]*$/.test(name)
}

const healthWords: Words<HealthSettings> = {
  test: { type: { kind: 'command' }, brief: 'The program of the check; [] for none', format },
  interval: { type: duration, brief: 'Pause between two checks (default: 30s)', format },
  timeout: { type: duration, brief: 'Time for one check (default: 30s)', format },
  startPeriod: { type: duration, brief: 'Time after the start in which failures do not count', format },
  startInterval: { type: duration, brief: 'Pause between two checks in that time (default: 5s)', format },
  retries: {
    type: { kind: 'integer', min: 1, max: 2 ** 31 },
    brief: 'Failures in a row after which the service is unhealthy (default: 3)',
    format
  }
}

export const serviceWords: Words<ServiceSettings> = {
  healthcheck: {
    type: { kind: 'map', words: healthWords },
    brief: 'Replaces parts of the health check of the image',
    format
  },
  stopSignal: {
    type: text(isSignal, 'is not a signal: write it as TERM or 15'),
    brief: 'The signal that ends the program (default: that of the image)',
    format
  },
  stopGrace: {
    type: duration,
    brief: 'Time for the program to end after that signal (default: 10s)',
    format
  },
  maxRestarts: {
    type: { kind: 'integer', min: 1, max: 2 ** 31 },
    brief: 'Restarts after which `respawn: on-failure` gives up',
    format
  },
  ulimits: {
    type: {
      kind: 'named',
      of: text(
        (value) => /^(?:-1|\d{1,19}):(?:-1|\d{1,19})$/.test(value),
        'is not a limit: write a number, or -1'
      ),
      max: limitNames.length,
      names: { isValid: (name) => limitNames.includes(name), remedy: 'use a name such as nofile or memlock' }
    },
    brief: 'Name of a limit → SOFT:HARD, such as 1024:4096',
    format
  },
  sysctls: {
    type: {
      kind: 'named',
      of: text((value) => /^[ -~\t]{1,256}$/.test(value), 'is not a value of a kernel setting'),
      max: maxEntries,
      names: {
        isValid: (name) =>
          /^(?:net|fs\.mqueue)(?:\.[\w-]+)+$|^kernel\.(?:(?:shm|msg|sem)\w*|domainname)$/.test(name),
        remedy: 'as in Docker, use only the settings of a namespace, such as net.core.somaxconn'
      }
    },
    brief: 'Kernel settings that apply before the program starts',
    format
  },
  hosts: {
    type: list({ ...text(isHostRow, 'is not a host name with an address'), maxLength: 512 }),
    brief: 'Further rows of /etc/hosts, each as NAME=ADDRESS',
    format
  },
  groups: {
    type: list(text((name) => /^[\w.-]{1,32}$/.test(name), 'is not a group: write its name or number')),
    brief: 'Further groups of the program',
    format
  },
  capDrop: { type: capabilities, brief: "The program has Docker's capabilities without these", format },
  capAdd: { type: capabilities, brief: 'Capabilities that it has despite `capDrop:`', format },
  env: {
    type: list({
      ...text(
        (row) => row.includes('=') && isPassableName(row.split('=', 1).join()) && !row.includes('\0'),
        'is not a variable: write it as NAME=VALUE'
      ),
      maxLength: specLimits.text
    }),
    brief: 'Variables whose names `env:` does not accept, each as NAME=VALUE',
    format
  },
  tty: {
    type: { kind: 'flag' },
    brief: 'The program gets TERM=xterm, unless its image or `env:` sets TERM',
    format
  },
  dns: {
    type: list(text(isAddress, 'is not an address')),
    brief: 'Name servers for names outside of the VIOLIN',
    format
  },
  dnsSearch: { type: list(text(isLongAlias, 'is not a domain')), brief: 'Search domains', format },
  dnsOptions: {
    type: list(text((option) => /^[\w:-]+$/.test(option), 'is not an option of resolv.conf')),
    brief: 'Options of resolv.conf',
    format
  },
  localAliases: {
    type: list({
      ...text((row) => /^[\w.-]+=[\w-]+$/.test(row), 'is not an alias with a vLAN: write it as ALIAS=LAN'),
      maxLength: 512
    }),
    brief: 'Aliases that other services know only on some vLANs, each as ALIAS=LAN',
    format
  },
  oneOff: { type: { kind: 'flag' }, brief: 'The program runs only for `violin one-off`', format }
}

interface Machine {
  readonly container?: { readonly service?: ServiceSettings }
}

export function isService({ container }: Machine): boolean {
  return container?.service !== undefined
}

export function isOneOff({ container }: Machine): boolean {
  return container?.service?.oneOff === true
}

/** Returns the time for the program of a machine to end after its stop signal. */
export function stopGraceMs({ container }: Machine): number {
  return parseDurationMs(container?.service?.stopGrace ?? '') ?? usualGraceMs
}
