/**
 * Converts the desired state for slices of release 0.1.0, which keep running after an upgrade of the daemon. Such
 * slices restart an entity when any of its fields or generated texts change. Therefore, they must get the same fields
 * and start script as from a daemon of release 0.1.0.
 */
import {
  clickPath,
  dnsmasqPath,
  firewallPath,
  frrPath,
  livePaths,
  multicast6Path,
  natPath,
  rulesPath
} from '#core/routing/config-paths.ts'
import { wordsNeeding } from '#core/records/format/versions.ts'
import { frrDaemons } from '#core/routing/frr.ts'
import { natCommands } from '#core/routing/nat.ts'
import { latin1Text } from '#core/routing/services.ts'
import type { SliceEntity, SliceSpec } from '#slice/contract.ts'

/** Returns the spec as a daemon of release 0.1.0 sends it. */
export function legacySpec(spec: SliceSpec): SliceSpec {
  return { ...spec, entities: spec.entities.map(legacyEntity) }
}

/** The capabilities of slices for words of the topology. */
const wordCapabilities = [
  'labWiring',
  'linkModels',
  'qemuMachines',
  'initMachines',
  'machineUsers',
  'delayedStarts',
  'hostUsr'
] as const

/** Describes a setting of the desired state that the release of a slice cannot run; empty: there is none. */
export function describeSliceGap(
  slice: { supports(capability: (typeof wordCapabilities)[number]): boolean | null },
  spec: SliceSpec
): string {
  const [word] = wordCapabilities.flatMap((capability) =>
    wordsNeeding(capability, spec).filter(() => slice.supports(capability) === false)
  )
  return word === undefined ? '' : olderSliceProblem(spec.name, word)
}

export function olderSliceProblem(violin: string, word: string): string {
  return `an older release started ${violin} on this host, and does not know ${word}; run \`violin down ${violin}\`, then \`violin up\``
}

function legacyEntity({
  generated = [],
  services: _services,
  start: _start,
  unknown: _unknown,
  ...entity
}: SliceEntity): SliceEntity {
  const start = legacyStart(entity)
  const retold = generated.filter((path) => livePaths.includes(path))
  return { ...entity, ...(start === '' ? {} : { start }), ...(retold.length > 0 ? { retold } : {}) }
}

function legacyStart(entity: SliceEntity): string {
  const hasFile = (wanted: string): boolean => entity.files.some(({ path }) => path === wanted)
  const conf = entity.files.find(({ path }) => path === frrPath)
  const lines = [
    ...(hasFile(firewallPath)
      ? [`said=$(nft -f ${firewallPath} 2>&1) || { echo "$said" | head -n 2; exit 1; }`]
      : []),
    ...(hasFile(natPath) ? [`nft -f ${natPath}`] : []),
    ...natCommands(entity),
    ...(hasFile(rulesPath) ? [`sh -e ${rulesPath}`] : []),
    ...(hasFile(multicast6Path) ? [`sh -e ${multicast6Path}`] : []),
    ...(conf === undefined ? [] : legacyFrrStart(frrDaemons(latin1Text(conf.data)))),
    ...(hasFile(dnsmasqPath) ? [`dnsmasq -C ${dnsmasqPath}`] : []),
    ...(entity.click === undefined ? [] : legacyClickStart(entity.click))
  ]
  return lines.length === 0 ? '' : ['set -e', ...lines, ''].join('\n')
}

function legacyFrrStart(daemons: readonly string[]): string[] {
  return [
    'mkdir -p /run/frr',
    `for daemon in ${daemons.join(' ')}; do /usr/lib/frr/$daemon -d -u root -g root; done`,
    'vtysh -b'
  ]
}

function legacyClickStart(program: string): string[] {
  const again = `${program} ${clickPath}; echo "it ended with status $?, and begins again"; sleep 1`
  return [
    `[ -x ${program} ] || { echo "there is no program ${program}"; exit 1; }`,
    'syslogd -C256',
    `(set +e; while :; do ${again}; done 2>&1 | logger -t click) </dev/null >/dev/null 2>&1 &`
  ]
}
