/** A corrected exercise keeps what students have typed and edited. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connectApi } from '#api/client.ts'
import { courseworkOf } from '#class/coursework.ts'
import { Lab } from '#test-mesh/lab.ts'
import { readClass } from '#store/classes/class-file.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { inside, meshOf, nearMs, refused, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('teacher')
after(() => lab[Symbol.asyncDispose]())
const teacher = lab.host('teacher')
await giveRouterImage(teacher.folder)
const cwd = join(teacher.folder, '../work')
mkdirSync(cwd)
const write = (name: string, text: string): void => writeFileSync(join(cwd, name), text)
const run = (...args: string[]) => teacher.runViolin(['class', ...args], { cwd })
const sh = (machine: string, script: string) => inside(teacher, `ex-${machine}`, 'sh', '-ec', script)

/** Each number changes an address of the topology and of a script, a file, and a line of FRR. */
function writeExercise(number: number, points = 1, last = 'true'): void {
  write('r.conf', `! daemons: ospfd\nrouter ospf\n network 10.${number}.0.0/24 area 0\n`)
  write(
    'ex.violin.yaml',
    `name: ex
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  pc: { lan: l, ip: 10.0.0.1${number}, files: { /etc/answer: "version ${number}\\n",
    /root/README: "ip addr add 10.7.0.2/24 dev eth0 is step ${number}\\n" },
    run: "ip addr add 10.5.0.${number}/24 dev eth0; ip route add 10.66.0.0/16 via 10.0.0.66; ${last}" }
routers:
  r: { nics: [{ lan: l, ip: 10.0.0.1 }], frr: r.conf }
checks:
  answer: { from: pc, run: cat /etc/answer, contains: mine, deadline: 0s, points: ${points} }
`
  )
}

async function losses(entity: string): Promise<readonly string[]> {
  const [ada] = (await readClass(teacher.folder, 'ex')).students
  const coursework = courseworkOf(connectApi(join(teacher.folder, 'api.sock')), teacher.folder, 'ex')
  return coursework.losses(ada ?? assert.fail(), entity, 'restart')
}

test('a restart would lose what was typed, and nothing that the exercise or a saved file sets', async () => {
  writeExercise(1)
  write('roster.csv', 'name\nAda\nBob\n')
  succeeded(await run('start', 'ex.violin.yaml', 'roster.csv'))
  assert.deepEqual([await losses('pc'), await losses('r')], [[], []])
  await sh(
    'ada/pc',
    `echo mine >/etc/answer; ip addr add 10.7.0.2/24 dev eth0; ip route add 10.8.0.0/16 via 10.7.0.1
    ip route del 10.66.0.0/16; echo 1 >/proc/sys/net/ipv4/ip_forward`
  )
  await sh(
    'ada/r',
    `vtysh -c conf -c 'router ospf' -c 'network 10.7.0.0/24 area 0' -c 'do write' -c 'redistribute connected'
    iptables -A FORWARD -s 10.3.0.0/16 -j DROP; ip rule add from 10.3.0.0/16 table 7; ip route add default via 10.0.0.11 table 7
    nft 'add table ip own; add chain ip own in { type filter hook input priority 0; }; add rule ip own in tcp dport 23 counter drop'`
  )
  assert.deepEqual(
    [...(await losses('pc')), ...(await losses('r'))],
    [
      'the address 10.7.0.2/24 of eth0',
      'the route 10.8.0.0/16 via 10.7.0.1 dev eth0',
      'the forwarding of IPv4',
      'the removal of the route 10.66.0.0/16 via 10.0.0.66 dev eth0',
      'the route default via 10.0.0.11 dev eth0 table 7',
      'the rule "from 10.3.0.0/16 lookup 7" of IPv4',
      'the rule "iptables -t filter -A FORWARD -s 10.3.0.0/16 -j DROP"',
      'the rules of table ip own',
      'the line "router ospf > redistribute connected" of FRR'
    ]
  )
})

for (const number of [2, 3])
  test(`version ${number} brings its corrections, and keeps the work`, async () => {
    writeExercise(number)
    const planned = await run('update', 'ex')
    refused(planned, /add --yes/)
    assert.doesNotMatch(planned.stderr, /trash/)
    assert.match(
      planned.stderr,
      /for ada:.*restart +machine +pc.*pc keeps the student's \/etc\/answer.*for bob:/s
    )
    const { stderr } = succeeded(await run('update', 'ex', '--yes'))
    assert.equal(/via 10.0.0.11 .* an address that the correction removes/.test(stderr), number === 2)
    assert.equal(
      await sh('ada/pc', 'cat /etc/answer /etc/answer.new /proc/sys/net/ipv4/ip_forward'),
      `mine\nversion ${number}\n1`
    )
    assert.equal(await sh('bob/pc', 'cat /etc/answer*'), `version ${number}`)
    assert.deepEqual((await sh('ada/pc', 'ip addr; ip route')).match(/(?<=inet )10\S+|^10\S+ via/gm), [
      `10.0.0.1${number}/24`,
      `10.5.0.${number}/24`,
      '10.7.0.2/24',
      '10.8.0.0/16 via'
    ])
    const ospf = async (machine: string, command: string) =>
      (await sh(machine, command)).match(/network \S+|redistribute/g)
    for (const command of ['vtysh -c "show run"', 'cat /etc/frr/frr.conf']) {
      const own = `network 10.${number}.0.0/24`
      assert.deepEqual(await ospf('ada/r', command), ['redistribute', own, 'network 10.7.0.0/24'])
      assert.deepEqual(await ospf('bob/r', command), [own])
    }
    assert.match(
      await sh('ada/r', 'nft list ruleset; iptables -S; ip rule; ip route show table 7'),
      /dport 23.*-j DROP.*lookup 7.*default via/s
    )
  })

test('a corrected check restarts no machine, and counts only in updated copies', async () => {
  writeExercise(3, 5)
  await sh('ada/pc', 'touch /run/mark')
  assert.match(
    succeeded(await run('update', 'ex', '--student', 'ada', '--yes')).stderr,
    /changed checks: answer/
  )
  await sh('ada/pc', 'test -e /run/mark')
  const { stdout, stderr } = succeeded(await run('grade', 'ex'))
  assert.match(stdout, /ada +5\/5.*bob +0\/1/s)
  assert.match(stderr, /earlier checks/)
})

test('the work returns after an update that failed, and after one that was killed', async () => {
  const args = ['update', 'ex', '--student', 'ada', '--yes']
  writeExercise(3, 5, 'false')
  refused(await run(...args), /not updated: ada/)
  writeExercise(3, 4, 'touch /run/late; sleep 4')
  const child = teacher.spawn(teacher.violinArgv('class', ...args))
  await until(
    'the restart',
    () => teacher.runViolin(['exec', 'ex-ada/pc', '--', 'ls', '/run/late']),
    ({ status }) => status === 0
  )
  child.kill('SIGKILL')
  await teacher.violin('wait', 'ex-ada')
  succeeded(await run(...args))
  assert.deepEqual((await sh('ada/pc', 'ip route')).match(/^10\S+ via/gm), ['10.8.0.0/16 via'])
  writeExercise(3, 2)
  assert.match(succeeded(await run(...args)).stderr, /2\/2 right after the update; the 4\/4/)
})

test('a setting that cannot be made again fails the update of its copy', async () => {
  await sh('bob/r', 'ip tuntap add tap9 mode tap; ip addr add 10.9.0.1/24 dev tap9')
  writeExercise(4)
  const outcome = await run('update', 'ex', '--student', 'bob', '--yes')
  refused(outcome, /not updated: bob/)
  assert.match(outcome.stderr, /lacks the shutdown of tap9 in r, the address 10.9.0.1\/24 of tap9 in r/)
  succeeded(await run('collect', 'ex', '--student', 'bob', '--use', 'last'))
  succeeded(await teacher.run(['grep', '-q', '10.9.0.1', 'ex.work/bob/r/addresses.txt'], { cwd }))
})

test('a reset takes the stored version if the file is gone, and keeps the results', async () => {
  for (const name of ['ex.violin.yaml', 'r.conf']) rmSync(join(cwd, name))
  succeeded(await run('reset', 'ex', '--student', 'ada', '--yes'))
  assert.equal(await sh('ada/pc', 'cat /etc/answer*'), 'version 4')
  assert.match(succeeded(await run('grade', 'ex', '--use', 'best')).stdout, /ada +5\/5/)
})

test('a machine keeps running if the student has already made the corrected address', async () => {
  const writeTypo = (ip: string): void =>
    write(
      'typo.violin.yaml',
      `name: typo\ndriver: netns\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { pc: { lan: l, ip: ${ip} } }`
    )
  const type = (script: string) => inside(teacher, 'typo-ada/pc', 'sh', '-ec', script)
  writeTypo('10.0.0.11')
  write('one.csv', 'name\nAda\n')
  succeeded(await run('start', 'typo.violin.yaml', 'one.csv'))
  await type('touch /run/mark; ip addr del 10.0.0.11/24 dev eth0; ip addr add 10.0.0.1/24 dev eth0')
  writeTypo('10.0.0.1')
  succeeded(await run('update', 'typo', '--yes'))
  const addresses = await type('test -e /run/mark; ip addr show eth0')
  assert.deepEqual(addresses.match(/inet \S+/g), ['inet 10.0.0.1/24'])
  writeTypo('10.0.0.11')
  succeeded(await run('update', 'typo', '--yes'))
  assert.match(await type('ip addr show eth0'), /inet 10.0.0.11\//)
})

test('a copy is neither handed in nor graded until an update has returned its work', async () => {
  const writeSlow = (name: string, seconds: number): void =>
    write(
      'slow.violin.yaml',
      `name: slow
driver: netns
lans: { l: {} }
hosts: { ${name}: { lan: l, run: sleep ${seconds} }, other: { lan: l } }
checks: { report: { from: ${name}, run: ls /root, contains: report, deadline: 0s } }`
    )
  writeSlow('a', 0)
  write('one.csv', 'name\nAda\n')
  succeeded(await run('start', 'slow.violin.yaml', 'one.csv'))
  await inside(teacher, 'slow-ada/a', 'touch', '/root/report')
  const ada = (await readClass(teacher.folder, 'slow')).students[0] ?? assert.fail()
  const coursework = courseworkOf(connectApi(teacher.api), teacher.folder, 'slow')
  const handIn = () =>
    coursework.run(ada, { kind: 'hand-in', atMs: Date.now() }, new AbortController().signal)
  writeSlow('b', 5)
  const child = teacher.spawn(teacher.violinArgv('class', 'update', 'slow', '--yes'))
  await until(
    'the new version',
    () => readClass(teacher.folder, 'slow'),
    ({ students }) => students[0]?.version === 2
  )
  child.kill('SIGKILL')
  await teacher.violin('wait', 'slow-ada')
  await inside(teacher, 'slow-ada/b', 'cp', '/root/report', '/root/newer')
  await assert.rejects(handIn(), /yet to return your work/)
  await assert.rejects(coursework.assertHasWork(ada, 'b'), /yet to return your work/)
  await coursework.assertHasWork(ada, 'other')
  refused(await run('grade', 'slow'), /not graded: ada/)
  refused(await run('collect', 'slow'), /not collected: ada/)
  assert.match((await run('list', 'slow')).stderr, /update of ada is unfinished/)
  assert.match(succeeded(await run('update', 'slow', '--yes')).stderr, /b gets its stored work back/)
  await inside(teacher, 'slow-ada/b', 'ls', '/root/newer')
  assert.equal((await handIn()).report.points, 1)
})

test('a renamed machine keeps its files on a disk that is too full for a trash', async () => {
  await using small = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = small.host('home')
  mkdirSync(home.folder, { recursive: true })
  await using cleanup = new AsyncDisposableStack()
  const mount = (...args: string[]): void => {
    execFileSync('mount', [...args, home.folder])
    cleanup.defer(() => void execFileSync('umount', ['--lazy', home.folder]))
  }
  mount('-t', 'tmpfs', '-o', 'size=500m', 'tmpfs')
  // The lab finds the jails of a host by the path of its folder inside the file system.
  const inner = join(home.folder, home.folder)
  mkdirSync(inner, { recursive: true, mode: 0o700 })
  mount('--bind', inner)
  cleanup.defer(() => home.wipe())
  await small.foundMesh()
  const writeFull = (name: string): void =>
    write(
      'full.violin.yaml',
      `name: full\ndriver: netns\nlans: { l: {} }\nhosts: { ${name}: { lan: l, run: sleep 2 } }`
    )
  writeFull('a')
  write('one.csv', 'name\nAda\n')
  await home.violin('class', 'start', join(cwd, 'full.violin.yaml'), join(cwd, 'one.csv'))
  await inside(home, 'full-ada/a', 'touch', '/root/report')
  // Machines still start with this free space.
  const { bavail, bsize } = statfsSync(home.folder)
  writeFileSync(join(home.folder, 'filler'), Buffer.alloc(bavail * bsize - 270 * 2 ** 20))
  writeFull('b')
  await home.violin('class', 'update', 'full', '--yes')
  await inside(home, 'full-ada/b', 'ls', '/root/report')
})
