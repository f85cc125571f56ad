/** The layers of images in the shape of the official nginx, postgres and node, and of random ones. */
import { readFileSync } from 'node:fs'
import type { TarHeader } from 'modern-tar'
import { busyboxPath } from '#process/guest-system.ts'
import type { Random } from '../../../../sim/random.ts'
import { capabilityRecord, type Entry } from '../../../images/saved-image.ts'
import { buildTreeTool, treeToolPath } from '../../../support/tree-tool.ts'
import { applyLayers, type Layer } from './model.ts'

type Header = Partial<TarHeader>

export const devicePath = 'var/spool/null'

const mtime = new Date(1_700_000_000_000)
const owned = (uid: number, gid: number, mode: number): Header => ({ uid, gid, mode })
const folder = (path: string, header: Header = {}): Entry => [`${path}/`, '', { mtime, ...header }]
const folders = (paths: string): Entry[] => paths.split(' ').map((path) => folder(path))
const file = (path: string, header: Header = {}, content: string | Uint8Array = `${path}\n`): Entry => [
  path,
  content,
  { mtime, mode: 0o644, ...header }
]
const program = (path: string, header: Header = {}): Entry => file(path, { mode: 0o755, ...header })
const link = (path: string, linkname: string, header: Header = {}): Entry =>
  file(path, { ...header, type: 'symlink', linkname }, '')
/** As in a real archive, it repeats the attributes of its file. */
const hardLink = (path: string, [linkname, , header]: Entry): Entry => [
  path,
  '',
  { ...header, type: 'link', linkname }
]
const marker = (path: string): Entry => file(path, {}, '')

function accounts(name: string, id: number): Entry[] {
  return [
    file(
      'etc/passwd',
      {},
      `root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n${name}:x:${id}:${id}::/:/bin/sh\n`
    ),
    file('etc/group', {}, `root:x:0:\nnogroup:x:65534:\n${name}:x:${id}:\n`)
  ]
}

/** `bin`: the folder of the commands. */
function system(bin: string): Entry[] {
  return [
    ...folders('dev etc home mnt opt proc run srv sys usr usr/bin usr/lib usr/local usr/local/bin usr/sbin'),
    ...folders('usr/share var var/cache var/lib var/log'),
    folder('root', { mode: 0o700 }),
    ...['tmp', 'var/tmp', 'run/lock'].map((path) => folder(path, { mode: 0o1777 })),
    link('var/run', '/run'),
    ...accounts('app', 1_000),
    file('etc/shadow', owned(0, 42, 0o640)),
    ...['hostname', 'fstab', 'motd'].map((name) => file(`etc/${name}`)),
    file(treeToolPath.slice(1), { mode: 0o755 }, readFileSync(buildTreeTool())),
    file(`${bin}/busybox`, { mode: 0o755 }, readFileSync(busyboxPath)),
    ...'cat chown cp id mkdir sed sh sleep stat su'
      .split(' ')
      .map((name) => link(`${bin}/${name}`, 'busybox'))
  ]
}

const perl = program('usr/bin/perl')
const debian: Layer = [
  ...system('usr/bin'),
  ...['bin', 'lib', 'sbin'].map((name) => link(name, `usr/${name}`)),
  folder('var/mail', owned(0, 8, 0o2775)),
  ...folders('var/lib/apt var/lib/apt/lists'),
  file('var/lib/apt/lists/Packages'),
  folder('var/lib/apt/lists/partial', owned(42, 0, 0o700)),
  file('etc/debian_version'),
  program('usr/bin/passwd', { mode: 0o4755 }),
  program('usr/bin/chage', owned(0, 42, 0o2755)),
  program('usr/bin/ping', { pax: capabilityRecord }),
  perl,
  hardLink('usr/bin/perl5.36.0', perl)
]
const alpine: Layer = [
  ...folders('bin lib sbin'),
  ...system('bin'),
  folder('var/empty', { mode: 0o555 }),
  program('lib/ld-musl-x86_64.so.1')
]

const nginx: Layer[] = [
  debian,
  [
    ...folders('etc etc/nginx usr usr/sbin usr/share usr/share/nginx usr/share/nginx/html var var/log'),
    ...folders('var/log/nginx var/cache var/cache/nginx var/lib var/lib/apt var/lib/apt/lists'),
    marker('var/lib/apt/lists/.wh..wh..opq'),
    ...accounts('nginx', 101),
    program('usr/sbin/nginx'),
    file('etc/nginx/nginx.conf'),
    link('etc/nginx/modules', '/usr/lib/nginx/modules'),
    file('usr/share/nginx/html/index.html', {}, 'Welcome to nginx\n'),
    link('var/log/nginx/access.log', '/dev/stdout')
  ],
  [program('docker-entrypoint.sh')],
  [folder('docker-entrypoint.d'), program('docker-entrypoint.d/10-listen.sh', { mode: 0o775 })]
]

const postgres: Layer[] = [
  debian,
  [
    ...folders('etc var var/lib'),
    ...accounts('postgres', 999),
    folder('var/lib/postgresql', owned(999, 999, 0o1777))
  ],
  [
    ...folders('etc etc/ssl usr usr/lib usr/lib/postgresql usr/bin var var/log var/spool run'),
    marker('usr/bin/.wh.perl5.36.0'),
    marker('etc/.wh.motd'),
    folder('etc/ssl/private', owned(0, 101, 0o710)),
    file('etc/ssl/private/snakeoil.key', owned(0, 101, 0o640)),
    program('usr/lib/postgresql/postgres'),
    folder('var/log/postgresql', owned(0, 999, 0o1775)),
    file(devicePath, { type: 'character-device' }, ''),
    folder('run/postgresql', owned(999, 999, 0o3777))
  ],
  [
    ...folders('var var/lib'),
    folder('var/lib/postgresql', owned(999, 999, 0o1777)),
    folder('var/lib/postgresql/data', owned(999, 999, 0o700))
  ]
]

const modules = 'usr/local/lib/node_modules'
const node: Layer[] = [
  alpine,
  [...folders('etc home'), ...accounts('node', 1_000), folder('home/node', owned(1_000, 1_000, 0o2755))],
  [
    ...folders(`usr usr/local usr/local/bin usr/local/lib ${modules}`),
    program('usr/local/bin/node'),
    link('usr/local/bin/npm', '../lib/node_modules/0/index.js'),
    ...Array.from({ length: 200 }, (_, index) => [
      folder(`${modules}/${index}`, owned(1_001, 127, 0o755)),
      file(`${modules}/${index}/index.js`, owned(1_001, 127, 0o664), 'x'.repeat(index * 100))
    ]).flat()
  ]
]

export const officialStacks: Readonly<Record<string, readonly Layer[]>> = {
  nginx,
  postgres,
  node,
  store: [debian, [folder('data'), file('data/seed', {}, 'a\n')]]
}

/** Few names, so that the layers often meet. */
const names = ['a', 'b', 'c', 'd e', 'é']

export function randomStack(random: Random): Layer[] {
  const layers = [debian]
  for (let count = 3 + random.below(5); count > 0; count--) {
    const lower = new Set(applyLayers(layers).keys())
    const layer = folders('usr usr/share')
    for (const path of ['srv', 'usr/share/random']) addFolder(layer, path, lower, random)
    layers.push(layer)
  }
  return layers
}

/** `lower`: the paths that a whiteout can hide. */
function addFolder(layer: Entry[], path: string, lower: ReadonlySet<string>, random: Random): void {
  const header = (): Header => ({
    ...owned(random.pick([0, 1, 999, 65_534]), random.pick([0, 42, 65_534]), random.below(0o10_000)),
    mtime: new Date(random.below(2 ** 31) * 1_000)
  })
  layer.push(folder(path, header()))
  const isOpaque = random.chance(0.15)
  if (isOpaque) layer.push(marker(`${path}/.wh..wh..opq`))
  for (const name of random.sample(names, 1 + random.below(names.length))) {
    const child = `${path}/${name}`
    const linkable = layer.filter(([one, , more]) => !/\/$|\.wh\./.test(one) && more?.type !== 'link')
    if (!isOpaque && lower.has(`/${child}`) && random.chance(0.25)) layer.push(marker(`${path}/.wh.${name}`))
    else if (child.split('/').length < 6 && random.chance(0.4))
      addFolder(layer, child, isOpaque ? new Set() : lower, random)
    else if (linkable.length > 0 && random.chance(0.25)) layer.push(hardLink(child, random.pick(linkable)))
    else if (random.chance(0.2)) layer.push(link(child, random.pick(['..', '/etc', 'a', 'none']), header()))
    else if (random.chance(0.1)) layer.push(file(child, { ...header(), type: 'fifo' }, ''))
    else layer.push(file(child, header(), name.repeat(random.pick([0, 1, 4_096, 70_000]))))
  }
}
