import assert from 'node:assert/strict'
import { chmodSync, cpSync, mkdirSync, mkdtempDisposableSync, readFileSync, realpathSync } from 'node:fs'
import { symlinkSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { type ComposeFile, OpenProject } from '#client/input/compose/open.ts'
import { openComposeFile, readBeside } from '#client/input/topology-file.ts'
import { writeFiles } from '../../../daemon/up.ts'
import { differences, folderMark, storedName } from './compare.ts'

const projects = join(import.meta.dirname, 'projects')
const places = { filesFolder: '.v', host: 'here', driverOf: () => 'netns' as const }

/** Converts the services of a project in the folder `app`. `prepare` can add links and other special files. */
function convert(text: string, files = {}, prepare?: (folder: string) => void): any {
  using root = mkdtempDisposableSync(join(realpathSync(tmpdir()), 'violin-compose-'))
  const folder = join(root.path, 'app')
  writeFiles(folder, { 'compose.yaml': text, ...files })
  prepare?.(folder)
  const open = new OpenProject(openComposeFile(folder) as ComposeFile)
  const relative = (line: string) => line.replaceAll(`${folder}/`, '').replaceAll(root.path, '..')
  try {
    const { content, builds } = open.convert({ ...places, base: folder }, readBeside(folder))
    return { ...content, builds, notes: open.notes.map(relative), outside: open.used.outside.map(relative) }
  } catch (error: any) {
    return { problems: (error.errors ?? [error]).map(({ message }: Error) => relative(message)) }
  }
}

for (const [style, save] of Object.entries({
  'as written': (text: string) => text,
  'with Windows line ends': (text: string) => text.replaceAll('\n', '\r\n'),
  'with a byte-order mark': (text: string) => `\uFEFF${text.replaceAll('\n', '\r\n')}`,
  'in UTF-16, as PowerShell writes': (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le')
}))
  for (const [project, names] of Object.entries({
    shop: ['compose.yaml', '.env', 'api.env'],
    cluster: ['docker-compose.yml']
  }))
    test(`the project ${project} means what \`docker compose config\` says: ${style}`, () => {
      using root = mkdtempDisposableSync(join(realpathSync(tmpdir()), 'violin-compose-'))
      const folder = join(root.path, project)
      cpSync(join(projects, project), folder, { recursive: true })
      for (const path of names.map((name) => join(folder, name)))
        writeFileSync(path, save(readFileSync(path, 'utf8')))
      const output = readFileSync(join(folder, storedName), 'utf8').replaceAll(folderMark, folder)
      assert.deepEqual(differences(folder, output), [])
    })

test('all problems of a file come at once, each with its line', () => {
  const { problems } = convert(`services:
  a:
    imgae: nginx
    privileged: true
    ports: [http]
    depends_on: [bb]
  b:
    image: redis:\${TAG:?choose one}
    network_mode: host
    volumes: ['/var/run/docker.sock:/s', 'data:/data']
    x-violin: { memroy: 1G }
`)
  assert.deepEqual(
    problems.map((line: string) => line.replace(/^compose.yaml:(\d+):\d+: (.{0,28}).*/, '$1 $2')),
    [
      '2 a has neither `image:` nor `',
      '3 unknown key `imgae`',
      '4 `privileged:` needs access t',
      '5 this is not a port of TCP or',
      '6 there is no service bb',
      '8 the variable TAG is required',
      '9 `network_mode: host` is not ',
      '10 /var/run/docker.sock is a li',
      '10 the volume data is not decla',
      '11 unknown key `memroy`'
    ]
  )
})

/** Returns the line and the beginning of each problem. */
function briefProblems(text: string): string[] {
  return convert(text).problems.map((line: string) =>
    line.replace(/^compose.yaml:(\d+):\d+: (.{0,28}).*/, '$1 $2')
  )
}

test('wrong values under `x-violin:` come with the other problems', () => {
  const problems = briefProblems(`services:
  a:
    image: nginx
    privileged: true
    deploy: { replicas: 3 }
    x-violin:
      memory: lots
      link:
        delay: soon
        loss: much
  b:
    image: redis
    x-violin:
      env: [A=b]
      files: { /f: missing.txt }
      near: nobody
networks:
  default:
    x-violin:
      mtu: huge
x-violin:
  name: No Name
  defaults:
    keep: perhaps
  checks:
    c: { from: a, reachable: nobody }
`)
  assert.deepEqual(
    problems.map((line) => Number.parseInt(line)),
    [4, 7, 9, 10, 14, 15, 16, 20, 22, 24, 26],
    problems.join('\n')
  )
})

test('a wrong item of `x-violin:` has its own line, also after the items that the conversion adds', () => {
  const problems = briefProblems(`services:
  a:
    image: nginx
    volumes: [/first]
    x-violin:
      volumes:
        - relative
        - /last
`)
  assert.deepEqual(
    problems.map((line) => Number.parseInt(line)),
    [7]
  )
})

test('a mistake causes no problems in the correct parts that need it', () => {
  const problems = briefProblems(`services:
  a: { image: nginx, networks: [front, undeclared] }
  b: { image: nginx, x-violin: { driver: nets, usr: host, image: tiny } }
  c: { image: nginx, x-violin: { memory: '\${SIZE:?}' } }
networks:
  front: { x-violin: { subnet: wide } }
x-violin:
  routers: { r: { nics: [front, default] } }
  checks: { c: { from: r, reachable: a } }
`)
  assert.deepEqual(
    problems.map((line) => Number.parseInt(line)),
    [2, 3, 4, 6],
    problems.join('\n')
  )
})

test('the files of `x-violin:` stand beside those that the conversion adds', () => {
  const { hosts } = convert(
    `services:
  a: { image: nginx, configs: [c], x-violin: { files: { /own: own } } }
configs: { c: { content: text } }`,
    { own: '' }
  )
  assert.deepEqual(Object.keys(hosts.a.files).toSorted(), ['/c', '/own'])
})

test('a key without an effect gets a note, and so does a number that Compose would rewrite', () => {
  const { notes, hosts } = convert(`services:
  a:
    image: nginx
    pids_limit: 50
    tty: false
    environment: { VERSION: 3.10, QUOTED: '3.10', PORT: 80 }
`)
  assert.deepEqual(
    notes.map((line: string) => line.split(' ', 2).join(' ')),
    ['compose.yaml:4: `pids_limit:`', 'compose.yaml:6: VERSION']
  )
  assert.equal(hosts.a.env.VERSION, '3.10')
})

test('an override file replaces values, extends lists, and keeps its own lines in problems', () => {
  const main = 'services: { a: { image: nginx, command: one, ports: ["80:80"], environment: [A=1, B=1] } }'
  const override = 'services:\n  a: { command: two, ports: ["81:81"], environment: { B: 2 } }'
  const { command, ports, env } = convert(main, { 'compose.override.yaml': override }).hosts.a
  assert.deepEqual([command, ports, env.A, env.B], [['two'], ['80:80', '81:81'], '1', '2'])
  const { problems } = convert(main, { 'compose.override.yaml': 'services:\n  a:\n    restart: often' })
  assert.match(problems.join(), /^compose.override.yaml:3:/)
})

test('services stay on this host unless `x-violin:` places them, and take its keywords', () => {
  const { hosts, lans, routers } = convert(`services:
  a: { image: nginx }
  b: { image: nginx, x-violin: { on: far, memory: 1G, link: { delay: 5ms } } }
networks:
  default: { x-violin: { subnet: 10.1.0.0/24 } }
x-violin:
  routers: { r: { nics: [default] } }
`)
  assert.deepEqual([hosts.a.on, hosts.b.on, hosts.b.memory], ['here', 'far', '1G'])
  assert.deepEqual(hosts.b.nics, [{ lan: 'default', link: { delay: '5ms' } }])
  assert.deepEqual([lans, routers], [{ default: { subnet: '10.1.0.0/24' } }, { r: { nics: ['default'] } }])
})

test('a volume, and a writable bind without files, are volumes beside a root that a change renews', () => {
  const { hosts } = convert(
    `services:
  a: { image: nginx, volumes: ['data:/data', './missing:/m', './empty:/e', './src:/src', './f:/f'] }
volumes: { data: }
`,
    { 'empty/.gitkeep': '', 'src/main.py': '', f: '' }
  )
  const { keep, volumes, shared, files } = hosts.a
  assert.deepEqual(
    { keep, volumes, shared, files },
    {
      keep: 'until-change',
      volumes: { '/data': 'data', '/m': 'bind.missing', '/e': 'bind.empty' },
      shared: { '/src': { from: 'src' } },
      files: { '/f': 'f' }
    }
  )
})

test('a volume of several services has one name, and is no folder of a root that fails over', () => {
  const text = (words: string) => `name: app
services:
  a: { image: nginx, volumes: ['data:/a'] }
  b: { image: nginx, volumes: ['data:/b'], x-violin: { ${words} } }
volumes: { data: { name: app_data } }
`
  const { hosts } = convert(text(''))
  assert.deepEqual([hosts.a.volumes, hosts.b.volumes], [{ '/a': 'data' }, { '/b': 'data' }])
  assert.deepEqual(convert(text('snapshot: 1m')).hosts.b.volumes, { '/b': 'data' })
  assert.match(
    convert(text('snapshot: 1m, keep: false')).problems.join(),
    /^compose.yaml:4:.* several machines write the volume data/
  )
})

test('`ro`, `read_only:`, `tmpfs:` and the mode of a secret become words of the machine', () => {
  const { hosts } = convert(
    `services:
  a:
    image: nginx
    read_only: true
    user: web
    tmpfs: ['/tmp:size=8m,exec', /run]
    volumes: ['d:/d:ro', './src:/src:ro', { type: tmpfs, target: /t, tmpfs: { size: 1mb, mode: 01770 } }]
    secrets: [{ source: key, mode: 0400 }, { source: text, uid: '7', gid: '8', mode: 288 }]
volumes: { d: {} }
secrets: { key: { file: key }, text: { environment: PATH } }`,
    { key: '', 'src/main.py': '' }
  )
  const { tmpfs, readonly, permissions } = hosts.a
  assert.deepEqual(tmpfs, ['/t:size=1m,mode=1770', '/tmp:size=8m,exec'])
  assert.deepEqual(readonly, ['/', '/d', '/src', '/run/secrets/key'])
  assert.deepEqual(permissions, {
    '/run/secrets/key': { owner: 'web', mode: '0400' },
    '/run/secrets/text': { owner: '7:8', mode: '0440' }
  })
})

test('a read-only bind with a writable part stays writable', () => {
  const text = `services: { a: { image: nginx, volumes: ['./src:/src:ro', './src/out:/src/out'] } }`
  assert.equal(convert(text, { 'src/out/old': '' }).hosts.a.readonly, undefined)
})

test('binds that overlap on the host are never split silently', () => {
  const text = (one: string, other: string) =>
    `services: { a: { image: nginx, volumes: ['${one}:/a'] }, b: { image: nginx, volumes: ['${other}:/b'] } }`
  assert.match(
    convert(text('./data', './data/sub')).problems.join(),
    /b and a have separate copies of data\/sub/
  )
  assert.match(convert(text('./db', './db'), { db: '' }).notes.join(), /a and b have separate copies of db/)
})

test('one note names all services that have separate copies of a file', () => {
  const service = `{ image: nginx, volumes: ['./db:/db'] }`
  const { notes } = convert(`services: { a: ${service}, b: ${service}, c: ${service} }`, { db: '' })
  assert.equal(notes.join().match(/separate copies/g).length, 1)
  assert.match(notes.join(), /a, b and c have separate copies of db/)
})

test('a private file stays readable for the user of its service', () => {
  const text = `services: { a: { image: nginx, volumes: ['./key:/key:ro', './conf:/conf:ro'] } }`
  const { hosts } = convert(text, { key: '', conf: '' }, (folder) => {
    chmodSync(join(folder, 'key'), 0o600)
    chmodSync(join(folder, 'conf'), 0o664)
  })
  assert.deepEqual(hosts.a.permissions, { '/conf': { mode: '0664' } })
})

test('a service that is off gets a note', () => {
  const { notes } = convert(`services:
  a: { image: nginx, volumes: ['d:/d:ro'] }
  b: { image: nginx, profiles: [debug] }
volumes: { d: {} }`)
  assert.match(notes.join(), /:3: b is off; --profile debug/)
})

test('a volume is refused for a machine that keeps no files', () => {
  const { problems } = convert(`services:
  a: { image: nginx, volumes: [/data], x-violin: { restart: failover } }
`)
  assert.match(problems.join(), /a would lose its volumes/)
})

test('each path outside the folder is named, also behind a link', () => {
  const { outside } = convert(
    `services:
  a:
    build: ../context
    env_file: ../variables
    volumes: ['../bound:/b', './link:/l', './own:/o']
    secrets: [key]
secrets: { key: { file: ../key } }
`,
    { '../context/x': '', '../variables': '', '../bound/x': '', '../key': '', '../linked': '', own: '' },
    (folder) => symlinkSync('../linked', join(folder, 'link'))
  )
  assert.deepEqual(outside.toSorted(), ['../bound', '../context', '../key', '../linked', '../variables'])
})

function convertBuild(dockerfile: string | Uint8Array, words = '') {
  const files = { Dockerfile: dockerfile, 'Dockerfile.in': '', 'own.tar': '', '../image/index.json': '' }
  return convert(`services: { a: { build: { ${words} } } }`, files, (folder) => {
    symlinkSync('../image', join(folder, 'link'))
    mkdirSync(join(folder, 'layout'))
    symlinkSync('../../image/index.json', join(folder, 'layout/index.json'))
  })
}

test('the files outside the folder that a Dockerfile reads are named', () => {
  for (const [dockerfile = '', words] of [
    ...['dir', 'oci', 'oci-archive', 'docker-archive', 'sif', 'tarball'].map((one) => [
      `FROM ${one}:../image`
    ]),
    ['from --platform=linux/amd64 "oci-archive:link:tag" AS base'],
    ['FROM dir:link/../image'],
    ['FROM oci:layout'],
    ['FROM di\\\r\n# comment\r\nr:../image'],
    ['# escape=`\nFROM di`\nr:../image'],
    ['FROM a\nCOPY --chown=1 --from=dir:../image / /'],
    ['FROM a\nRUN --mount=type=bind,from=dir:../image,dst=/m true'],
    ['FROM a\nRUN --mount=type=bind,source=link,dst=/m true'],
    ['ARG A=di\nARG B=${A}r\nFROM $B:../image'],
    ['FROM ${BASE:-dir:../image}'],
    ['ARG BASE=alpine\nFROM $BASE', 'args: { BASE: "dir:../image" }'],
    ['FROM a AS b\nONBUILD RUN --mount=$M true\nENV M from=dir:../image\nFROM b'],
    ['', 'dockerfile_inline: "FROM dir:../image"']
  ])
    assert.match(convertBuild(dockerfile, words).outside?.join() ?? '', /^\.\.\/image/, dockerfile)
})

test('a Dockerfile is refused if its files cannot be known', () => {
  for (const dockerfile of [
    'FROM d"i"r:../image',
    'ARG A=xdir:../image\nFROM ${A#x}',
    'FROM a\nRUN --mount=type=cache,id=../../home,dst=/m true',
    'FROM containers-storage:[vfs@/other]image',
    `FROM a\nARG A=1\nARG A=2\nRUN --mount=id=${'$A.'.repeat(20)},from=dir:../image true`
  ])
    assert.match(convertBuild(dockerfile).problems.join(), /:1:\d+: .* unknown before the build/, dockerfile)
  assert.match(convertBuild('FROM oci-archive:later.tar').problems.join(), /later.tar, which is missing/)
  assert.match(convertBuild('', 'dockerfile: Dockerfile.in').problems.join(), /through cpp/)
})

test('an ordinary Dockerfile needs no permission', () => {
  const dockerfile = `# Caf\xe9, not FROM dir:../image
ARG REGISTRY
ARG BASE=\${BASE:-docker:27}
ARG VERSION="3.12.1"
FROM --platform=$BUILDPLATFORM \${REGISTRY}python:\${VERSION%.*} AS build
ENV PATH="/app:$PATH" CACHE=dir:../image
RUN --mount=type=cache,target=$HOME/.cache --mount=from=build,dst=/b skopeo copy --from=dir:../image
RUN --mount=type=bind,source=own.tar,dst=/o --mount=src=absent,dst=/a --mount=from=build,src=link,dst=/l true
FROM oci-archive:own.tar
FROM "\${BASE}"
COPY --from=build-\${TARGETARCH} /a /a
`
  assert.deepEqual(convertBuild(Buffer.from(dockerfile, 'latin1')).outside, [])
})

test('a build gets neither `ssh`, privileges nor the network of the host', () => {
  for (const words of ['ssh: [default]', 'privileged: true', 'network: host'])
    assert.equal(convert(`services: { a: { build: { ${words} } } }`).problems.length, 1, words)
})

test('the notes name inherited variables without their values', (t) => {
  process.env['COMPOSE_TEST_TOKEN'] = 'hidden'
  t.after(() => delete process.env['COMPOSE_TEST_TOKEN'])
  const { notes, hosts } = convert('services: { a: { image: nginx, environment: [COMPOSE_TEST_TOKEN] } }')
  assert.deepEqual(notes, ['compose.yaml takes these variables from your environment: COMPOSE_TEST_TOKEN'])
  assert.equal(hosts.a.env.COMPOSE_TEST_TOKEN, 'hidden')
})

test('a link does not weaken the condition of `depends_on:`', () => {
  const { hosts } = convert(`services:
  a: { image: etcd, healthcheck: { test: has-quorum } }
  b: { image: etcd, links: [a], depends_on: { a: { condition: service_healthy } } }
  c: { image: etcd, depends_on: [a] }
`)
  assert.deepEqual([hosts.b.dependsOn, hosts.c.dependsOn], [{ a: 'healthy' }, { a: 'started' }])
})

test('an oversized Compose file or .env is refused without being read', () => {
  const text = 'services: { a: { image: nginx } }\n'
  const grow = (name: string) => (folder: string) => truncateSync(join(folder, name), 2 ** 36)
  assert.throws(
    () => convert(text, {}, grow('compose.yaml')),
    /compose.yaml cannot be read: it exceeds the limit of 1 MiB/
  )
  assert.match(
    convert(text, { '.env': '' }, grow('.env')).problems.join(),
    /\.env cannot be read: it exceeds the limit of 1 MiB/
  )
})

test('variables that name each other cannot grow without a limit', () => {
  const lines = Array.from({ length: 60 }, (_, n) => `V${n + 1}=$V${n}$V${n}`)
  const { problems } = convert('services: { a: { image: nginx } }', { '.env': ['V0=x', ...lines].join('\n') })
  assert.deepEqual(problems, ['.env:18: a value has over 65536 characters'])
})

test('no problem or note of an env file quotes a value', () => {
  const text = 'services: { a: { image: nginx, env_file: a.env } }'
  for (const value of ['x${secret!}', '${secret:?secret}', 'x$secret', '"secret', '${secret', "'x'secret!"]) {
    const { problems, notes } = convert(text, { 'a.env': `A="1\n2"\nB=${value}\n` })
    const messages = JSON.stringify([problems, notes])
    assert.match(messages, /a\.env:3/, value)
    assert.doesNotMatch(messages, /secret/, value)
  }
})

test('a folder named .env, as Python users have, is no file of variables', () => {
  const { hosts } = convert('services: { a: { image: nginx } }', {}, (folder) =>
    mkdirSync(join(folder, '.env'))
  )
  assert.equal(hosts.a.image, 'nginx:latest')
})

for (const lineEnd of ['\n', '\r\n'])
  test(`quotes, brackets and comments need no spaces, as in Compose: ${JSON.stringify(lineEnd)}`, () => {
    const text = `services:
  a:
    image: box
    command: "sh -c '
      echo one;
      echo two'
    "
  b:
    image: box
    ports:
      - "80:80"#web
    command: [
    "sleep",

    "9"
    ]
`.replaceAll('\n', lineEnd)
    const { a, b } = convert(text).hosts
    assert.deepEqual(
      [a.command, b.command, b.ports],
      [['sh', '-c', ' echo one; echo two'], ['sleep', '9'], ['80:80']]
    )
    assert.match(convert(`${text}    restart: often`).problems.join(), /^compose.yaml:17:/)
    assert.throws(() => convert('services:\n  a:\n    image: "box\n    user: web\n'), /quote is not closed/)
  })
