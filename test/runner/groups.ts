/** Assigns tests and sources to groups. `npm test` runs the test files that no group lists. */

export interface Group {
  /** Files and folders whose change selects the group in CI. A file belongs to the longest path that it begins with. */
  readonly sources: readonly string[]
  /** Files and folders below `test/`. A file belongs to the longest path that it begins with. */
  readonly tests: readonly string[]
  /** Checks that are programs, by their names. */
  readonly programs?: Readonly<Record<string, string>>
}

const inFolder = (folder: string, names: string): string[] => names.split(/\s+/).map((one) => folder + one)
const src = (names: string): string[] => inFolder('src/', names)
const tests = (folder: string, names: string): string[] =>
  inFolder(`${folder}/`, names).map((path) => `${path}.test.ts`)
const systems = (names: string): Record<string, string> =>
  Object.fromEntries(
    names.split(' ').map((one) => [`system:${one}`, `scripts/run test/machines/main.ts --no-build ${one}`])
  )

/** Systems that boot under QEMU with two processors. Beside other jobs, commands miss their time limits in them. */
const emulatedSystems = systems('debian13 debian12 network first-ping restricted-userns mesh')

export const groups: Readonly<Record<string, Group>> = {
  forwarding: {
    sources:
      src(`frame/ packet/ syscalls/ slice/forwarder/ slice/forwarder-client/ slice/trunks/ core/election/
      core/shortcuts/ core/wires/ core/trace/ daemon/trunks/ daemon/trace/`),
    tests: [
      ...tests(
        'e2e',
        'absences bad-paths busy-router cable-delays cables capture failover flow-cache frames isolation links mtu shortcuts sites status trace wiring'
      ),
      ...tests(
        'slice/forwarder',
        'access clock-jumps failover forged-frames forwarder tap-port threads trunk'
      ),
      ...tests('slice/forwarder', 'uplink-queue'),
      'net/unwell-hosts.test.ts',
      'net/without-public.test.ts',
      'syscalls/network-errors.test.ts',
      'core/election/election.test.ts'
    ]
  },
  machines: {
    sources: src(
      'slice/ guest/ images/ core/debian/ process/ archive/ daemon/slices/ daemon/images/ daemon/doctor/'
    ),
    tests: [
      ...tests('e2e', 'cleanup daemon disks doctor hosts-file images init nics power restart sessions users'),
      ...tests('e2e', 'default-acl failed-script kernel-settings programs stock-programs'),
      ...tests('e2e', 'warnings without-root'),
      ...tests('daemon', 'control-groups slice-users slices'),
      ...tests('slice/machines', 'netns qemu qemu-saved image-disk'),
      ...tests('images', 'disk kernel registry'),
      'process/programs.test.ts',
      ...tests('without-jail', 'mininet router')
    ]
  },
  moves: {
    sources:
      src(`core/run/ core/plan/ core/status/ core/files/ core/layout/ core/liveness/ daemon/files/ daemon/runtime/ daemon/violins/ daemon/share/ daemon/moves/
      daemon/status/ process/copy/ slice/copies/`),
    tests: [
      ...tests(
        'e2e',
        'checkpoint copies departure displacement entities files hung-slice keep keep-renames move-pauses overlapping-moves owner-budgets placement planned-restarts topology-files trash trash-full'
      ),
      ...tests('daemon', 'departure file-sets liveness moves owner-policy pointers'),
      'fuzz/copy-tree/'
    ]
  },
  membership: {
    sources:
      src(`mesh/ store/ core/admission/ core/async/ core/base/ daemon/ daemon/membership/ daemon/peers/ daemon/nat/
      daemon/relay/ daemon/records/ daemon/recovery/ daemon/local/ daemon/events/`),
    tests: [
      ...tests(
        'e2e',
        'addresses join-start mdns network operator owner plain-names proxy recovery revocation rights rights-device rights-own sharing trust years'
      ),
      ...tests('daemon', 'admins invites keys port-mappings renewal revocation slot-recovery'),
      ...tests('mesh', 'hub liveness'),
      'net/nat.test.ts'
    ]
  },
  networks: {
    sources:
      src(`core/access/ core/doors/ core/ip/ core/networks/ daemon/networks/ daemon/attach/ daemon/doors/ daemon/exits/ daemon/devices/
      daemon/dns/ core/names/ cli/verbs/network cli/verbs/attach.ts`),
    tests: [
      ...tests(
        'e2e',
        `member-containers site-to-site access-devices access-rules attach exits jetway join-storm joins joins-tutorial lending lost-member network-dns network-faults network-full-disk network-restart
      network-invites network-routes network-subnets network-trust network-without-owner offer private-network quiet container-names`
      ),
      'e2e/firewalls.test.ts',
      'net/router-moves.test.ts',
      'e2e/small-host.test.ts',
      'daemon/wireguard.test.ts'
    ]
  },
  imports: {
    sources: src(
      'topology/ importer/ core/routing/ core/spec/ core/checks/ daemon/checks/ client/input/ client/lab-folder/'
    ),
    tests: [
      ...tests(
        'e2e',
        'checks equal-paths frr-files import lab-edits lab-failover lab-mirror lab-postgres lab-tools multicast multicast6 ring routing services start-command'
      ),
      ...tests('topology', 'hostile import/hostile ordinary'),
      'cli/import.test.ts'
    ]
  },
  pages: {
    sources: [
      ...src(
        'cli/ client/ experiment/ library/ class/ web/ core/class/ daemon/classes/ store/classes/ api/classes/ dashboard/ picture/ plot/ terminal/ test-mesh/'
      ),
      'README.md',
      'docs/tutorials/',
      'examples/',
      'python/'
    ],
    tests: [
      ...tests(
        'e2e',
        'class class-files class-moves class-update class-work term examples input library lifecycle manual-topologies ospf-tutorial readme run timed-examples up'
      ),
      ...tests('cli', 'changes full-disk habits output'),
      'ui/',
      'e2e/class-pages.test.ts',
      'lab/'
    ]
  },
  upgrades: {
    sources: src('core/records/ core/spec/capabilities.ts mesh/protocols.ts api/'),
    tests: ['upgrade/', 'core/records/sync.test.ts']
  },
  packages: {
    sources: [
      'bin/',
      'scripts/',
      'config/',
      'tools/',
      'package.json',
      'package-lock.json',
      'Dockerfile',
      'docs/tutorials/partition-test.md',
      'test/library/tutorial.ts'
    ],
    tests: ['bench/'],
    programs: {
      advisories: 'scripts/run tools/advisories.ts',
      native: 'scripts/run tools/native.ts --check',
      'package:npm': 'scripts/test-packages --no-build npm',
      'package:container': 'scripts/test-packages --no-build container',
      'package:git': 'scripts/test-packages --no-build git',
      'package:bookworm': 'scripts/test-packages --no-build bookworm',
      'package:trixie': 'scripts/test-packages --no-build trixie'
    }
  },
  models: {
    sources: ['sim/', 'test/model/'],
    tests: ['sim/program/', ...tests('sim', 'entities found swarm years')],
    programs: {
      // The same worlds each time, and others that derive from the commit.
      swarm: 'bin/violin-sim swarm --hosts 12 --seeds 60 --seed 1',
      'swarm:commit':
        'bin/violin-sim swarm --hosts 12 --seeds 20 --seed $((0x$(git rev-parse HEAD | cut -c 1-7)))',
      absences: 'bin/violin-sim absences --hosts 60 --seeds 100 --seed 1',
      'model:21': 'unshare --mount scripts/run test/model/main.ts 21 --steps 11',
      'model:10': 'env VIOLIN_FLOW_CACHE=off unshare --mount scripts/run test/model/main.ts 10 --steps 11',
      folders: 'scripts/run test/model/folders/main.ts 1',
      overlaps: 'scripts/run test/model/overlaps.ts 1 3'
    }
  },
  attacks: { sources: [], tests: ['net/', 'fuzz/'] },
  qemu: { sources: src('slice/machines/qemu/ images/disk/ images/qemu-kernel.ts'), tests: ['qemu/'] },
  systems: {
    sources: [
      'bin/allow-userns',
      'scripts/apparmor.sh',
      'scripts/setup-host',
      'config/debian/',
      'config/violin.apparmor',
      'config/violin-abi3.apparmor',
      'docs/install.md',
      'test/machines/'
    ],
    tests: ['recursion/'],
    programs: { ...systems('quick newest-systemd npm typical'), ...emulatedSystems }
  }
}

/** These measure paths, count lost datagrams, or load all processors. They run one by one after all other jobs. */
export const runAlone: readonly string[] = [
  ...tests(
    'test/e2e',
    'absences cable-delays equal-paths join-storm rights-own sites small-host timed-examples'
  ),
  ...tests('test/net', 'attacks nat router-moves unwell-hosts'),
  ...tests('test/slice/forwarder', 'failover'),
  ...tests('test/upgrade', 'ten-hosts'),
  ...Object.keys(emulatedSystems)
]
