/** Plays a term of a class with real daemons and a browser. Each test continues the one before. */
import assert from 'node:assert/strict'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Page } from 'playwright-core'
import type { CheckReport } from '#core/spec/check.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { openBrowser, openPage } from '../dashboard/browser.ts'
import { relayTo } from './relay.ts'
import { inside, meshOf, refused, succeeded, until } from '../../support/world.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const lab = stack.use(await meshOf('school', 'spare'))
let host = lab.host('school')
const cwd = join(host.folder, '../work')
mkdirSync(cwd)
const write = (name: string, text: string): void => writeFileSync(join(cwd, name), text)
const read = (name: string): string => readFileSync(join(cwd, name), 'utf8')
const run = (line: string) => host.runViolin(line.split(' '), { cwd })
const violin = async (line: string) => succeeded(await run(line))

const port = await relayTo(() => host, stack)
const browser = await openBrowser(stack)

function writeExercise(web: string): void {
  write('net.task.md', `# Reach ${web}\n<b>Type</b> an address and a route.\n`)
  write(
    'net.violin.yaml',
    `name: net
driver: netns
lans: { office: { subnet: 10.1.0.0/24, gateway: none }, dmz: { subnet: 10.2.0.0/24 } }
hosts: { pc: { lan: office, ip: none, env: { WEB: ${web} } }, web: { lan: dmz, ip: ${web} } }
routers: { r: { nics: [{ lan: office, ip: 10.1.0.1 }, { lan: dmz, ip: 10.2.0.1 }] } }
checks:
  gateway: { from: pc, reachable: 10.1.0.1, points: 3, deadline: 2s }
  web: { from: pc, reachable: ${web}, points: 7, deadline: 2s }
`
  )
}
const address = 'ip addr add 10.1.0.9/24 dev eth0'
const route = 'ip route add default via 10.1.0.1'

/** Each student gets one link for the whole term. */
const links = new Map<string, string>()
async function enrol(...names: string[]): Promise<string> {
  write('roster.csv', ['name', ...names].join('\n'))
  const { stderr } = await violin('class start net.violin.yaml roster.csv --local')
  const { stdout } = await violin(`class links net --address 127.0.0.1:${port} --json`)
  for (const { student, link } of JSON.parse(stdout) as { student: string; link: string }[])
    if (!links.has(student)) links.set(student, link)
  return stderr
}

async function visit(student: string, work: (page: Page) => Promise<unknown>): Promise<void> {
  await using own = new AsyncDisposableStack()
  await until(
    'the pages',
    () => host.run(['ss', '-Hltn']),
    ({ stdout }) => stdout.includes(`:${port} `)
  )
  await work((await openPage(browser, links.get(student) ?? '', { width: 1280, height: 800 }, own)).page)
}

function handIn(student: string, script: string, isAsked = false): Promise<void> {
  return visit(student, async (page) => {
    await page.click('.node[data-entity="pc"]')
    const terminal = page.frameLocator('.console')
    await terminal.getByText(/pc.*#/).waitFor()
    await terminal.locator('textarea').pressSequentially(`${script} && echo $((6 * 7))!\n`)
    await terminal.getByText('42!').waitFor()
    await page.getByRole('button', { name: 'History' }).click()
    const earlier = await page.locator('[data-hand-in]').count()
    await page.getByRole('button', { name: 'Hand in', exact: true }).click()
    if (isAsked) await page.getByRole('button', { name: 'Hand in anyway' }).click()
    await page.locator('[data-hand-in]').nth(earlier).waitFor()
  })
}

async function points(flags = ''): Promise<(number | undefined)[]> {
  const { stdout } = await violin(`class grade net --json ${flags}`.trim())
  return (JSON.parse(stdout) as { report: CheckReport | null }[]).map(({ report }) => report?.points)
}

async function allRun(): Promise<void> {
  for (const student of links.keys()) await violin(`wait net-${student}`)
}

function handInsOf({ folder }: LabHost): string[] {
  const paths = globSync('classes/net/results/*/*-hand-in.*', { cwd: folder }).toSorted()
  return paths.map((path) => `${path} ${readFileSync(join(folder, path), 'base64')}`)
}

let firstHandIns: string[] = []
let deadline = ''

test('students read the task, work and hand in', async () => {
  writeExercise('10.2.0.10')
  assert.match(await enrol('Ada', 'Bob'), /Ada +ada +net-ada/)
  await violin('class serve net --detach')
  await visit('ada', (page) => page.getByText('<b>Type</b> an address').waitFor())
  await handIn('ada', `${address}; ${route}`)
  await handIn('bob', address)
  assert.deepEqual(await points('-o grades.csv'), [10, 3])
  firstHandIns = handInsOf(host)
  assert.equal(firstHandIns.length, 4)
})

test('a reboot costs no points, and the pages return by themselves', async () => {
  await host.killAll()
  await host.startDaemon()
  await allRun()
  const before = read('grades.csv')
  const graded = await run('class grade net -o grades.csv')
  refused(graded, /grades.csv was not replaced/)
  assert.match(graded.stderr, /ada: 0\/10 now, but 10\/10 in the hand-in/)
  assert.equal(read('grades.csv'), before)
  assert.deepEqual(await points('--use last'), [10, 3])
  await handIn('bob', `${address}; ${route}`, true)
})

test('a late student gets the corrected exercise, and the others are graded by theirs until the update', async () => {
  writeExercise('10.2.0.20')
  assert.match(await enrol('Ada', 'Bob', 'Cem'), /earlier exercise: ada.*bob\n/)
  await handIn('cem', address)
  assert.deepEqual(await points(), [0, 10, 3])
  await visit('bob', (page) => page.getByText('Reach 10.2.0.10').waitFor())
  await violin('class update net --yes')
  assert.match(await inside(host, 'net-bob/pc', 'sh', '-c', 'ping -c 1 $WEB'), /from 10.2.0.20/)
  assert.deepEqual(await points(), [0, 10, 3])
})

test('a lost host returns with every hand-in, and without a second copy', async () => {
  const before = handInsOf(host)
  await violin('backup saved')
  await host.wipe()
  rmSync(join(cwd, 'net.task.md'))
  assert.match((await violin('restore saved')).stdout, /all results until \d{4}-\S+ \d\d:\d\d\S+: net/)
  assert.deepEqual(handInsOf(host), before)
  await allRun()
  await visit('bob', (page) => page.getByText('Reach 10.2.0.20').waitFor())
  writeExercise('10.2.0.20')
  assert.doesNotMatch(await enrol('Ada', 'Bob', 'Cem'), /earlier exercise|NEW STUDENT/)
  assert.equal(((await host.json('list')) as unknown[]).length, 3)
})

test("no link reaches another's copy", () =>
  visit('ada', async (page) => {
    for (const [holder, link] of links)
      for (const student of links.keys())
        for (const name of holder === student ? ['copy'] : ['copy', 'check', 'handIn', 'work', 'restart']) {
          const { origin, hash } = new URL(link)
          const answer = await page.request.post(`${origin}/class/${name}`, {
            headers: { origin, authorization: `Bearer ${hash.slice(1)}` },
            data: { student, entity: 'pc', number: 2 }
          })
          assert.equal(answer.status(), holder === student ? 200 : 403, `${holder} ${name} ${student}`)
        }
  }))

test('a hand-in after the deadline is named, and does not count', async () => {
  deadline = new Date().toISOString()
  await handIn('cem', `${address}; ${route}`, true)
  assert.deepEqual(await points(`--before ${deadline} -o grades.csv`), [10, 10, 3])
  assert.match(read('grades.csv'), /\nada,.*version 1.*\n.*\ncem,.*version 2.*late: 10\/10/)
  assert.deepEqual(await points('--use best'), [10, 10, 10])
})

test('a successor has the same grades, and the first hand-ins are unchanged', async () => {
  await violin('backup saved --force')
  await host.wipe()
  host = lab.host('spare')
  await violin('restore saved')
  assert.deepEqual(await points(`--before ${deadline}`), [10, 10, 3])
  assert.deepEqual(
    handInsOf(host).filter((one) => firstHandIns.includes(one)),
    firstHandIns
  )
  await violin(`class collect net --before ${deadline}`)
  assert.match(read('net.work/ada/pc/routes.txt'), /default via 10.1.0.1/)
  assert.doesNotMatch(read('net.work/cem/pc/routes.txt'), /default/)
  await visit('ada', (page) => page.getByText('Reach 10.2.0.20').waitFor())
})
