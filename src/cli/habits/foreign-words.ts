/** The commands and flags of Docker, Docker Compose, containerlab, Kathará and kubectl, with ours of the same purpose. */
import { fileFlags } from './accepted.ts'

/** Words that precede a command, as in `docker compose up` and `kubectl rollout restart`. */
export const prefixes: ReadonlySet<string> = new Set(
  'docker compose docker-compose container containerlab clab kathara kubectl rollout tools'.split(' ')
)

/** Kinds of objects that kubectl expects before a name. */
export const objectKinds: RegExp = /^(?:all|pods?|po|deploy|deployments?|namespaces?|ns)$/

/** Our command for the first words of a foreign one. Of two, the first is for a line without an argument. */
export const foreignVerbs: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    'deploy|dep|create|lstart': ['up'],
    'destroy|des|lclean|rm|remove|del': ['down'],
    info: ['status'],
    'redeploy|lrestart|reboot': ['restart'],
    'kill|shutdown|halt': ['stop'],
    'ps|ls|get|inspect|ins|describe|linfo': ['list', 'show'],
    'get nodes|get node|nodes|members|peers': ['hosts'],
    'get events': ['events'],
    'delete pod': ['restart'],
    'config|validate|diff|lint': ['plan'],
    'connect|ssh|shell|sh|enter': ['console'],
    stats: ['top'],
    'verify|test|grade': ['check'],
    tcpdump: ['capture'],
    'dashboard|gui|web': ['ui'],
    'images|image ls': ['image list'],
    pull: ['image pull'],
    build: ['image build'],
    'rmi|image rm': ['image remove'],
    'network ls': ['network list'],
    'network inspect': ['show'],
    'nic rm|nic delete': ['nic remove'],
    'netem set': ['link set'],
    'netem reset': ['link reset'],
    'netem show|link ls|link list': ['link show']
  }).flatMap(([words, ours]) => words.split('|').map((word) => [word, ours] as const))
)

/** What a flag with a value names. */
export type FlagRole = 'argument' | 'violin' | 'nic' | 'command' | 'format' | 'nothing'

const roles: readonly (readonly [FlagRole, readonly string[]])[] = [
  ['argument', [...fileFlags, '--directory', '--name', '--node', '--label']],
  ['violin', ['-n', '--namespace', '-p', '--project-name']],
  ['nic', ['--interface']],
  ['command', ['--cmd']],
  ['format', ['-o', '--output', '--format']],
  ['nothing', ['--tail', '--max-workers']]
]
export const valueFlags: ReadonlyMap<string, FlagRole> = new Map(
  roles.flatMap(([role, flags]) => flags.map((flag) => [flag, role] as const))
)

/** Short flags whose meaning depends on the foreign command. */
export function longFlagOf(flag: string, verb: string): string {
  if (verb.startsWith('netem ')) return { '-n': '--node', '-i': '--interface' }[flag] ?? flag
  if (flag === '-d' && /^(?:lstart|lclean|lrestart|linfo|connect)$/.test(verb)) return '--directory'
  return flag === '-f' && verb === 'rm' ? '--force' : flag
}

/** Returns the unit that a foreign command assumes for a bare number; empty: none. */
export function impliedUnit(flag: string, verb: string): string {
  return verb === 'netem set' ? ({ '--loss': '%', '--rate': 'kbit' }[flag] ?? '') : ''
}

/** Our flag for a foreign one without a value. */
export const switchFlags: ReadonlyMap<string, string> = new Map([
  ['-y', '--yes'],
  ['-f', '--yes'],
  ['--force', '--yes'],
  ['-w', '--watch'],
  ['-d', '--detach'],
  ['--details', '--wide']
])

/** Flags that ask for what our commands do anyway. */
export const needlessFlags: ReadonlySet<string> = new Set(
  '-d --detach -i -t -it -ti -c --cleanup --remove-orphans --reconfigure --noterminals --no-stream'.split(' ')
)

/** Flags for all objects, which only a list covers. */
export const allFlags: ReadonlySet<string> = new Set(['-a', '-A', '--all', '--all-namespaces'])
