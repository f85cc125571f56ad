/** The groups of slow tests. Each has the tests in its folder of `test/slow`. `npm test` runs all other test files. */

export interface Group {
  /** Files and folders whose change selects the group in CI. The longest path that a file begins with decides. */
  readonly sources: readonly string[]
  /** Checks that are programs, by their names. */
  readonly programs?: Readonly<Record<string, string>>
  /** Programs that run one by one after all other jobs. */
  readonly lonePrograms?: Readonly<Record<string, string>>
}

const src = (paths: string): string[] => paths.split(/\s+/).map((path) => `src/${path}`)
const systems = (names: string): Record<string, string> =>
  Object.fromEntries(
    names
      .split(' ')
      .map((one) => [`system:${one}`, `scripts/run test/slow/systems/main.ts --no-build ${one}`])
  )

/** Sources that decide which packets pass. */
const filters = src('frame/filter/ core/access/ slice/forwarder/lans/lan-filter.ts')
const revocations = src(`core/records/revocation/ daemon/membership/ core/status/revoked-host.ts
  cli/verbs/revoke.ts dashboard/pages/mesh/revoke.tsx`)

export const groups: Readonly<Record<string, Group>> = {
  forwarding: {
    sources: [
      ...src(`frame/ packet/ syscalls/ slice/forwarder/ slice/forwarder-client/ slice/trunks/ core/election/
        core/shortcuts/ core/wires/ core/trace/ daemon/trunks/ daemon/trace/`),
      ...filters
    ]
  },
  machines: { sources: src('slice/ guest/ process/ daemon/slices/ daemon/doctor/') },
  images: { sources: src('images/ core/debian/ archive/ daemon/images/ client/input/compose/build') },
  moves: {
    sources: src(`core/run/ core/plan/ core/status/ core/files/ core/layout/ core/liveness/ daemon/files/
      daemon/runtime/ daemon/violins/ daemon/moves/ daemon/status/ process/copy/ slice/copies/
      cli/verbs/checkpoint.ts core/records/format/checkpoint-body.ts`)
  },
  membership: {
    sources: [
      ...src(`mesh/ store/ core/admission/ core/async/ core/base/ daemon/ daemon/peers/ daemon/nat/ daemon/relay/
        daemon/records/ daemon/recovery/ daemon/local/ daemon/events/`),
      ...revocations
    ]
  },
  sharing: {
    sources: [
      ...src('core/records/sharing/ daemon/share/ daemon/records/consents.ts cli/verbs/share.ts'),
      ...revocations
    ]
  },
  networks: {
    sources: [
      ...src(`core/doors/ core/ip/ core/networks/ core/members/ core/names/ daemon/networks/ daemon/attach/ daemon/doors/
        daemon/exits/ daemon/devices/ daemon/dns/ cli/verbs/network cli/verbs/attach.ts`),
      ...filters
    ]
  },
  imports: { sources: src('importer/ client/input/ client/lab-folder/ client/lifecycle/') },
  compose: {
    sources: src(`importer/formats/compose/ client/input/compose/ client/lab-folder/ cli/verbs/one-off.ts
    slice/machines/name-server daemon/doors/internet.ts daemon/doors/pasta.ts`)
  },
  faults: { sources: src('core/faults/ slice/forwarder/ports/port-paths.ts daemon/violins/path-faults.ts') },
  topologies: {
    sources: src('topology/ core/routing/ core/spec/ core/checks/ daemon/checks/ client/input/')
  },
  cli: { sources: src('cli/ client/ terminal/') },
  library: { sources: [...src('library/ client/ test-mesh/'), 'python/'] },
  experiments: { sources: src('experiment/ plot/') },
  classes: {
    sources: src('class/ web/class/ core/class/ daemon/classes/ store/classes/ api/classes/ cli/verbs/class')
  },
  dashboard: { sources: src('dashboard/ picture/ web/') },
  manual: { sources: ['README.md', 'docs/tutorials/', 'examples/', 'src/cli/'] },
  'test-mesh': { sources: src('test-mesh/') },
  upgrades: {
    sources:
      src(`core/records/ core/records/sharing/ core/records/revocation/ core/records/format/checkpoint-body.ts
      core/spec/capabilities.ts mesh/protocols.ts api/ daemon/migrations/`)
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
      'docs/guides/library.md',
      'docs/tutorials/partition-test.md',
      'python/README.md',
      'python/pyproject.toml'
    ],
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
    sources: ['sim/'],
    programs: {
      // The same worlds each time, and others that derive from the commit.
      swarm: 'bin/violin-sim swarm --hosts 12 --seeds 60 --seed 1',
      'swarm:commit':
        'bin/violin-sim swarm --hosts 12 --seeds 20 --seed $((0x$(git rev-parse HEAD | cut -c 1-7)))',
      absences: 'bin/violin-sim absences --hosts 60 --seeds 100 --seed 1',
      'model:21': 'unshare --mount scripts/run test/slow/models/main.ts 21 --steps 11',
      'model:10':
        'env VIOLIN_FLOW_CACHE=off unshare --mount scripts/run test/slow/models/main.ts 10 --steps 11',
      folders: 'scripts/run test/slow/models/folders/main.ts 1',
      overlaps: 'scripts/run test/slow/models/overlaps.ts 1 3'
    }
  },
  attacks: { sources: ['test/fuzz/'] },
  qemu: { sources: src('slice/machines/qemu/ images/disk/ images/qemu-kernel.ts') },
  systems: {
    sources: [
      'bin/allow-userns',
      'scripts/apparmor.sh',
      'scripts/setup-host',
      'config/debian/',
      'config/violin.apparmor',
      'config/violin-abi3.apparmor',
      'docs/install.md'
    ],
    programs: systems('quick newest-systemd npm typical'),
    // These boot under QEMU with two processors. Beside other jobs, commands miss their time limits in them.
    lonePrograms: systems('debian13 debian12 network first-ping restricted-userns mesh')
  }
}
