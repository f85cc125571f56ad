/** The files, settings and routes that containerlab and its image of FRR give a node of the kind `frr`. */
import * as z from 'zod'
import { frrDaemonsPath, frrPath, vtyshPath } from '#core/routing/config-paths.ts'
import type { ForeignCommand, ForeignFile } from '../../foreign.ts'
import { frrFolder } from '../../services/frr.ts'
import type { ContainerlabFile } from './file.ts'

/** Kinds of nodes that run FRR, whose configuration is their `startup-config`. */
export const frrKinds: ReadonlySet<string> = new Set(['frr', 'frrouting'])
/** Keys that only these kinds have. containerlab 0.80 has the list of daemons below `extras`. */
export const frrKeys: ReadonlySet<string> = new Set(['daemons', 'extras'])

/** The daemons that a node runs unless it lists some. */
const optionalDaemons: readonly string[] = [
  'babeld',
  'bfdd',
  'bgpd',
  'eigrpd',
  'fabricd',
  'isisd',
  'ldpd',
  'nhrpd',
  'ospf6d',
  'ospfd',
  'pathd',
  'pbrd',
  'pim6d',
  'pimd',
  'ripd',
  'ripngd',
  'sharpd',
  'vrrpd'
]
/** A list can name these without an effect. */
const permanentDaemons: readonly string[] = ['zebra', 'staticd', 'mgmtd', 'watchfrr']
/** Their consoles listen on the loopback address of IPv6. */
const ipv6Daemons: readonly string[] = ['ospf6d', 'pim6d', 'ripngd']

const daemonList = z.array(z.enum([...optionalDaemons, ...permanentDaemons])).nullish()
const daemonSettings = z.object({
  daemons: daemonList,
  extras: z.object({ frr: z.object({ daemons: daemonList }).nullish() }).nullish()
})

/** Returns the files of /etc/frr that are not among the `bound` ones. Throws `topology-invalid`. */
export function frrFiles(lab: ContainerlabFile, name: string, bound: readonly ForeignFile[]): ForeignFile[] {
  if (bound.some(({ bind }) => bind?.path === frrFolder)) return []
  const hasConfiguration = bound.some(
    ({ path }) => path.startsWith(`${frrFolder}/`) && /(?:d|zebra)\.conf$/.test(path)
  )
  const texts = {
    [frrDaemonsPath]: daemonsFile(daemonsOf(lab, name)),
    // With these files, FRR would ignore the files of single daemons.
    ...(!hasConfiguration && {
      [frrPath]: 'frr defaults traditional\n',
      [vtyshPath]: 'service integrated-vtysh-config\n'
    })
  }
  const place = lab.at(['topology', 'nodes', name])
  return Object.entries(texts)
    .filter(([path]) => !bound.some((file) => file.path === path))
    .map(([path, text]) => ({ path, mode: 0o644, data: new TextEncoder().encode(text), place }))
}

/** Returns the kernel settings of the kind. Nodes of all kinds forward IPv4. */
export function frrSettings(lab: ContainerlabFile, name: string): ForeignCommand[] {
  const place = lab.at(['topology', 'nodes', name])
  return [{ text: 'sysctl -w net.ipv6.conf.all.forwarding=1', place, role: 'setting' }]
}

/**
 * Returns whether the image of a node deletes the default routes of the management network, which would beat those of any
 * routing protocol. FRR's images for containerlab do that in every kind of node, and its plain releases do not.
 */
export function dropsDefaultRoutes(lab: ContainerlabFile, name: string): boolean {
  return /\bfrr:containerlab\b/.test(lab.first(name, 'image')?.value ?? '')
}

function daemonsOf(lab: ContainerlabFile, name: string): readonly string[] {
  for (const { value, path } of lab.settingsOf(name)) {
    const { data, error } = daemonSettings.safeParse(value)
    if (data === undefined)
      throw lab.source.errorAt(
        [...path, ...(error.issues[0]?.path ?? []).filter((key) => typeof key !== 'symbol')],
        'names no daemon of FRR',
        `write a list with some of: ${optionalDaemons.join(', ')}`
      )
    const listed = data.daemons ?? data.extras?.frr?.daemons
    if (listed != null) return optionalDaemons.filter((one) => listed.length === 0 || listed.includes(one))
  }
  return optionalDaemons
}

function daemonsFile(daemons: readonly string[]): string {
  // FRR's scripts start staticd anyway, but VIOLIN only if it is enabled or configured.
  const enabled = ['staticd', ...daemons]
  const options = ['zebra', 'mgmtd', ...enabled].map(
    (name) => `${name}_options="-A ${ipv6Daemons.includes(name) ? '::1' : '127.0.0.1'}"\n`
  )
  return [...enabled.map((name) => `${name}=yes\n`), 'vtysh_enable=yes\n', ...options].join('')
}
