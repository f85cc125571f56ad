/**
 * What a lab's files say about its machines. The readers of this folder share no code with src/importer, so that
 * they can disagree with it.
 */

export interface Fact {
  readonly value: string
  /** The line that states it, such as `pc1.startup:3`, or the path of a file in the machine. */
  readonly origin: string
  /** The other machine that it depends on. */
  readonly peer?: string
}

export interface Machine {
  readonly name: string
  /** Network of each interface. */
  readonly networks: Map<string, string>
  /** By keys such as `interface eth0`, `address eth0 10.0.0.1/24` and `route default`. */
  readonly facts: Map<string, Fact>
  /** By their paths in the machine. */
  readonly files: Map<string, Buffer>
  /** All commands, also those that are too complex to yield facts. */
  readonly commands: string[]
  /** Its tool gives it one more interface, which the lab does not list. */
  isManaged: boolean
}

/** Value of a fact that only has to exist. */
export const present = 'present'

export function newMachine(name: string): Machine {
  const facts = new Map([['hostname', { value: name, origin: 'its name' }]])
  return { name, networks: new Map(), facts, files: new Map(), commands: [], isManaged: false }
}

export function addInterface(machine: Machine, nic: string, network: string, origin: string): void {
  machine.networks.set(nic, network)
  machine.facts.set(`interface ${nic}`, { value: present, origin })
  machine.facts.set(`state ${nic}`, { value: 'up', origin })
}

/** Returns an address or a prefix as `ip` prints it, without the length of a single address. */
export function canonical(text: string): string {
  const [address = '', length] = text.split('/')
  const short = URL.parse(`http://[${address}]`)?.hostname.slice(1, -1) ?? address
  if (length === '0') return 'default'
  return length === undefined || length === (address.includes(':') ? '128' : '32')
    ? short
    : `${short}/${length}`
}

/** Returns the word that follows one of `keys`. */
export function after(words: readonly string[], ...keys: string[]): string | undefined {
  const index = words.findIndex((word) => keys.includes(word))
  return index < 0 ? undefined : words[index + 1]
}

export function routeKey(to: string, via: string, isIpv6: boolean): string {
  return `route${isIpv6 || `${to}${via}`.includes(':') ? '6' : ''} ${canonical(to)}`
}
