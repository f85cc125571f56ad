/** Commands as users of other tools type them: each works, or names a line that works. */
import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { after, before, beforeEach, describe, it } from 'node:test'
import { splitWords } from '#core/base/shell.ts'
import { buildApp } from '#cli/app.ts'
import { standardArguments } from '#cli/habits/accepted.ts'
import { suggestLine } from '#cli/habits/suggest-line.ts'
import { parseCaptureTarget } from '#client/streams/capture.ts'
import { readTopology } from '#client/input/topology-file.ts'
import { type Bench, type Ended, onTerminal, refused, runViolin, startBench } from '../../cli/violin.ts'

const files = {
  'lab.yaml': `name: lab
lans: { lan2: { subnet: 10.0.2.0/24, link: { delay: 5 ms } }, lan3: { subnet: 10.0.3.0/24 } }
hosts: { web: { lan: lan2, ports: ["8080:80"] }, b: { lan: lan3 } }
routers: { r1: { nics: [lan2, lan3] } }
`,
  'copy.yaml': 'vars: { who: x }\nname: l${who}\n',
  'broken.yaml': 'name: lab\nhosts: { web: { run: gone.sh, quux: 1 } }\n',
  'lab.clab.yml': 'name: lab\ntopology:\n  nodes:\n    web: { kind: linux }\n'
}

let bench: Bench
before(async () => {
  bench = await startBench()
  for (const [name, text] of Object.entries(files)) await writeFile(join(bench.dir, name), text)
})
after(() => bench[Symbol.asyncDispose]())
beforeEach(async () => {
  const topology = await readTopology(join(bench.dir, 'lab.yaml'))
  await Readable.from(bench.service.apply({ topology, wait: true, timeoutMs: 0 })).toArray()
})

const type = (line: string): Promise<Ended> =>
  runViolin(splitWords(line), { cwd: bench.dir, env: { VIOLIN_DIR: bench.dir } })

async function assertWorks(line: string, effect: RegExp): Promise<void> {
  const { status, stdout, stderr } = await type(line)
  assert.equal(status, 0, stderr)
  assert.match(stdout + stderr, effect)
}

describe('a habit that works', () => {
  for (const [line, effect] of [
    ['version', /^\d+\.\d+\.\d+\n/],
    ['exec -it lab/web echo hi', /^hi\n$/],
    ['exec web echo -n -i', /^-i$/],
    ['exec web echo -e -- a', /^-- a\n$/],
    ['exec web echo -- -n a', /^a$/],
    ['exec -T -u root web echo hi', /^hi\n$/],
    ['down lab.yaml --name lab', /lab is gone/],
    ['down copy.yaml --set who=ab', /lab is gone/],
    ['exec clab-lab-web -- echo hi', /^hi\n$/],
    ['apply -f lab.yaml', /lab runs/],
    ['delete -f lab.yaml', /lab is gone/],
    ['delete broken.yaml', /lab is gone/],
    ['graph --topo=lab.clab.yml --format dot', /r1/],
    ['show r1', /^lab is running/],
    ['link set web --rate 10Mbps --jitter "2 ms"', /^lab\/web:eth0: delay 5ms, jitter 2ms, rate 10mbit /],
    ['link down r1:eth1', /^lab\/r1:eth1: down /],
    ['stop lab --json', /"entities":\["web","b","r1"\],"state":"stopped"/],
    ['restart lab.yaml', /^lab: 3 machines are running /],
    ['restart r1', /^lab\/r1 is running /]
  ] as const)
    it(`violin ${line}`, () => assertWorks(line, effect))
})

describe('a wrong command names a line that works', () => {
  for (const [line, right, effect] of [
    ['deploy -t lab.yaml --reconfigure', 'up lab.yaml', /lab runs/],
    ['lstart --noterminals', 'up', /net runs/],
    ['apply -f lab.yaml --dry-run=client', 'plan lab.yaml', /nothing to change/],
    ['destroy -t lab.clab.yml --cleanup', 'down lab.clab.yml', /lab is gone/],
    ['rm -f lab', 'down lab --yes', /lab is gone/],
    ['ps -a', 'list', /^NAME /],
    ['inspect --name lab --format json', 'show lab --json', /^{"name":"lab"/],
    ['get pods -n lab -o wide', 'show lab --wide', /\nowner key /],
    ['network inspect lan2', 'show lan2', /^lab is running/],
    [
      'tools netem set -n web -i eth0 --loss 10 --rate 1000',
      'link set web:eth0 --loss 10% --rate 1000kbit',
      /loss 10%, rate 1mbit/
    ],
    ['save -t lab.yaml', 'save lab.yaml', /nothing/],
    ['images', 'image list', /router/],
    ['ssh web echo -n hi', 'exec web -- echo -n hi', /^hi$/],
    ["exec -t lab.yaml --label clab-node-name=web --cmd 'echo a'", 'exec web -- echo a', /^a\n$/],
    ['tools netem set -n r1 -i eth1 --delay 20 ms', 'link set r1:eth1 --delay 20ms', /r1:eth1: delay 20ms/],
    ['rollout restart deployment web', 'restart web', /lab\/web is running/],
    ['shwo lab --jsno', 'show lab --json', /^{"name":"lab"/]
  ] as const)
    it(`violin ${line}`, async () => {
      const wrong = await type(line)
      refused(wrong, 2, /did you mean/)
      assert.equal(/`violin (.*)`\?/.exec(wrong.stderr)?.[1], right)
      await assertWorks(right, effect)
    })

  for (const [line, remedy, right] of [
    ['exec b -- echo hi', '2 VIOLINs have b; write net/b or lab/b', 'exec lab/b -- echo hi'],
    ['exec lab -- echo hi', /lab is a whole VIOLIN; write lab\/web, lab\/b/, 'exec lab/web -- echo hi'],
    ['link down r1', 'r1 has 2 vNICs; write lab/r1:eth0 or lab/r1:eth1', 'link down lab/r1:eth0']
  ] as const)
    it(`violin ${line}`, async () => {
      refused(await type(line), 2, remedy)
      await assertWorks(right, /./)
    })
})

describe('a suggestion', async () => {
  const app = await buildApp(() => 1)
  const suggest = (line: string): string | null => suggestLine(app, standardArguments(splitWords(line)))

  it('translates the words of other tools', () => {
    for (const [line, right] of Object.entries({
      'compose -f lab.yaml config': 'plan lab.yaml',
      'compose -f lab.yaml up -d': 'up lab.yaml',
      'down -v --remove-orphans': 'down -v',
      'log -f web': 'logs web -f',
      'lstart -d my-lab': 'up my-lab',
      "exec -t lab.yaml --cmd 'ip a'": 'exec NAME/MACHINE -- ip a',
      'connect web': 'console web',
      'describe pod web -n lab': 'show lab/web',
      'delete pod web': 'restart web',
      'get nodes': 'hosts',
      'image rm router': 'image remove router',
      'daemon -d': 'daemon --detach',
      'delete lab -y': 'delete lab --yes',
      'stats --no-stream': 'top NAME',
      "tcpdump 'a b'": "capture 'a b'"
    }))
      assert.equal(suggest(line), right, line)
  })

  it('is not made unless it is likely, and would keep the meaning', () => {
    for (const line of [
      'pause web',
      'login',
      'cd',
      'list -z',
      'show',
      'rm -a',
      'get pods -o yaml',
      'exec -u web a ls',
      'link set a --delay=5'
    ])
      assert.equal(suggest(line), null, line)
  })
})

it("Docker's flags of exec become words before the command", () => {
  assert.deepEqual(standardArguments(splitWords('exec -it -e A=1 -w /srv web ls -w 9')), [
    'exec',
    '-it',
    'web',
    '--',
    'env',
    'A=1',
    'sh',
    '-c',
    'cd "$0" && exec "$@"',
    '/srv',
    'ls',
    '-w',
    '9'
  ])
})

describe('a bare name', () => {
  it('is a VIOLIN before it is a machine or a folder', async () => {
    await mkdir(join(bench.dir, 'web'))
    await writeFile(join(bench.dir, 'web/x.violin.yaml'), files['lab.yaml'])
    refused(await type('delete web'), 1, /no VIOLIN web/)
    await writeFile(join(bench.dir, 'web.yaml'), 'name: web\nlans: {}\nhosts: { c: }\n')
    await assertWorks('apply web.yaml', /web runs/)
    await assertWorks('stop web', /^web\S* .*stopped/)
    await assertWorks('delete ./web', /lab is gone/)
  })
})

it('a capture of a machine takes its vNIC, if it has only one', async () => {
  const show = await bench.service.show({ name: 'lab' })
  assert.deepEqual(parseCaptureTarget(show, 'web'), { entity: 'web', nic: 'eth0' })
  assert.throws(() => parseCaptureTarget(show, 'r1'), { remedy: 'name one: lab/r1:eth0, lab/r1:eth1' })
})

describe('on a terminal', () => {
  it('exec -it gives the command a terminal', async () => {
    const { stdout } = await onTerminal(bench, ['exec', '-it', 'r1', 'echo', 'hi'], '')
    assert.match(stdout, /hi/)
    const terminal = { rows: 24, columns: 80 }
    assert.deepEqual(bench.service.requests.at(-1)?.request, {
      violin: 'lab',
      entity: 'r1',
      argv: ['echo', 'hi'],
      asService: true,
      terminal
    })
  })

  it('stop asks before all machines lose their files', async () => {
    const { status } = await onTerminal(bench, ['stop', 'lab'], 'n\n')
    assert.equal(status, 1)
    assert.equal(bench.service.requests.at(-1)?.method, 'show')
  })

  it('an error is wrapped between words, and not inside a command', async () => {
    const { stdout } = await onTerminal(bench, ['attach', 'r1'], '')
    assert.equal(
      stdout,
      'violin: r1 is a machine, and `attach` connects this host to a vLAN; did you\r\n  mean `violin console r1`?\r\n'
    )
  })

  it('events have the time of day, below their date', async () => {
    bench.service.note('lorem '.repeat(15).trim())
    const { stdout } = await onTerminal(bench, ['events'], '')
    assert.match(
      stdout,
      /^\S*20\d\d-\d\d-\d\d\S*\r\n\S*\d\d:\d\d:00\.000\S* {2}(lorem ){10}lorem\r\n {14}lorem/
    )
  })
})

it('plan of a new VIOLIN shows its addresses, links and ports', async () => {
  const { stdout } = await bench.violin(['plan', '-'], { input: files['lab.yaml'].replace('lab', 'new') })
  assert.equal(
    stdout.split('\n\n')[1],
    `VNIC           VLAN  ADDRESS      LINK
web:eth0       lan2  10.0.2.1/24  delay 5ms
b:eth0         lan3  10.0.3.1/24  -
r1:eth0        lan2  10.0.2.2/24  delay 5ms
r1:eth1        lan3  10.0.3.2/24  -
web-ports:lan  lan2  10.0.2.3/24  -
web-ports publishes 8080:web:80
`
  )
})
