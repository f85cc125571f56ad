/** A teacher's and a student's lesson in Chromium, with a real daemon. Each test continues the one before. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { inside, meshOf, succeeded } from '../../support/world.ts'
import { relayTo } from '../classes/relay.ts'
import { openBrowser, openPage } from './browser.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const host = stack.use(await meshOf('school')).host('school')
const cwd = join(host.folder, '../work')
mkdirSync(join(cwd, 'common'), { recursive: true })
const write = (name: string, text: string): void => writeFileSync(join(cwd, name), text)
const violin = async (line: string) => succeeded(await host.runViolin(line.split(' '), { cwd })).stdout
const port = await relayTo(() => host, stack)
const browser = await openBrowser(stack)

write('roster.csv', 'name,id\nAda,ada\n=1+1,bob\n')
write('common/README', 'shared')
write('net.task.md', '# Routes\n![the plan](plan.svg)\n\nRead [the handout](handout.txt).\n')
write(
  'plan.svg',
  '<svg xmlns="http://www.w3.org/2000/svg" width="200" height="30"><rect width="200" height="30" fill="teal"/></svg>'
)
write('handout.txt', 'Use ip route add.')

function writeExercise(check: string): void {
  write(
    'net.violin.yaml',
    `name: net
driver: netns
lans: { l: { subnet: 10.1.0.0/24, gateway: none } }
hosts:
  pc: { lan: l, ip: 10.1.0.2, files: { /etc/mine.sh: "# yours\\n" }, run: sh /etc/mine.sh, shared: { /shared: common } }
  gw: { lan: l, ip: 10.1.0.1 }
checks: { ${check}: { from: pc, run: ip route, contains: 10.2.0.0/24, points: 4, deadline: 0s } }`
  )
}
const route = 'ip route add 10.2.0.0/24 via 10.1.0.1'

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const see = (page: Page, text: string | RegExp): Promise<void> =>
  page.getByText(text).first().waitFor({ timeout: 60_000 })

/** Uses the keyboard, so that the focus is where a user without a mouse has it. */
async function press(page: Page, name: string): Promise<void> {
  await button(page, name).and(page.locator(':not([aria-disabled=true])')).press('Enter')
}

async function assertFocus(page: Page, name: string): Promise<void> {
  await page.locator('dialog').waitFor({ state: 'detached' })
  await button(page, name).and(page.locator(':focus')).waitFor()
}

async function download(page: Page, name: string): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent('download'), press(page, name)])
  return readFileSync(await file.path(), 'utf8')
}

async function assertFits(page: Page, width: number): Promise<void> {
  const widest =
    'Math.max(...[...document.querySelectorAll("html, .progress main, dialog")].map((one) => one.scrollWidth))'
  assert.equal(await page.evaluate(widest), width)
}

for (const width of [1280, 390])
  describe(`a lesson at ${width} px`, { timeout: 400_000 }, () => {
    const name = `net${width}`
    const own = new AsyncDisposableStack()
    const sh = (script: string): Promise<string> => inside(host, `${name}-ada/pc`, 'sh', '-c', script)
    let student: Page
    let teacher: Page
    before(async () => {
      writeExercise('route')
      await violin(`class start net.violin.yaml roster.csv --name ${name}`)
      const address = `--address 127.0.0.1:${port}`
      const open = async (output: string): Promise<Page> =>
        (await openPage(browser, /https:[^\s,]+/.exec(output)?.[0] ?? '', { width, height: 800 }, own)).page
      teacher = await open(await violin(`class serve ${name} --detach ${address}`))
      student = await open(await violin(`class links ${name} --student ada`))
    })
    after(async () => {
      await own.disposeAsync()
      await violin(`class end ${name} --yes`)
    })

    it('the student reads the task with its picture and handout, works, and hands in', async () => {
      await student.getByAltText('the plan').waitFor()
      await student.evaluate('document.querySelector(".task img").decode()')
      assert.equal(await download(student, 'the handout'), 'Use ip route add.')
      await see(student, /Checked at .*, version 1/)
      await student.click('.node[data-entity="pc"]')
      const terminal = student.frameLocator('.console')
      await terminal.getByText(/pc.*#/).waitFor()
      await student.keyboard.type(`${route} && echo $((6 * 7))!\n`)
      await terminal.getByText('42!').waitFor()
      await press(student, 'Hand in')
      await see(student, /Handed in at .* with 4 of 4 points, version.1/)
      await see(teacher, '1 of 2 pass all checks')
      for (const page of [student, teacher]) await assertFits(page, width)
    })

    it('the teacher pauses and resumes, and the typed route stays', async () => {
      await press(teacher, 'Pause all…')
      await press(teacher, 'Pause')
      await see(teacher, 'The pause of all copies is done')
      await assertFocus(teacher, 'Pause all…')
      assert.deepEqual(await teacher.locator('td.machines-state').allInnerTexts(), ['paused', 'paused'])
      await see(student, 'This copy is paused')
      await button(student, 'Hand in').press('Enter')
      // As after an interrupted resume, the machines run without the route.
      await violin(`start ${name}-ada`)
      await see(student, 'All 2 machines run')
      await teacher.reload()
      await press(teacher, 'Resume the copy of Ada')
      await see(teacher, 'The resume of Ada is done')
      await assertFocus(teacher, 'Pause the copy of Ada')
      assert.match(await sh('ip route'), /10.2.0.0\/24 via 10.1.0.1/)
      await violin(`class resume ${name}`)
      await see(student, 'Outdated: machines were restarted')
      await see(student, /Handed in at .* with 4 of 4/)
      assert.doesNotMatch(await student.innerText('body'), /paused/)
    })

    it('the student spoils a script, and resets the machine but not its shared folder', async () => {
      await sh(`echo ${route.replace(' add', '')} >>/etc/mine.sh; echo mine | tee /shared/notes /root/notes`)
      const terminal = student.frameLocator('.console')
      await terminal.locator('textarea').press('Enter')
      await terminal.locator('textarea').pressSequentially('echo $((7 * 7))!\n', { delay: 50 })
      await terminal.getByText('49!').waitFor()
      await press(student, 'Restart pc')
      await see(student, 'the route 10.2.0.0/24 via 10.1.0.1')
      await press(student, 'Restart')
      await see(student, 'The restart failed: the machine did not start')
      assert.equal(await terminal.getByText('stopped or moved').count(), 0)
      await press(student, 'Cancel')
      await press(student, 'Reset pc')
      await see(student, 'the changes of /etc/mine.sh')
      await assertFits(student, width)
      await press(student, 'Reset')
      await assertFocus(student, 'Reset pc')
      assert.equal(await sh('cat /etc/mine.sh /shared/notes; test ! -e /root/notes'), '# yours\nmine')
    })

    it('the page asks before an outdated and before a worse hand-in', async () => {
      await press(student, 'Hand in')
      await see(student, 'The last checks are outdated')
      await student.locator('dialog').getByText('Run checks').press('Enter')
      await student.waitForSelector('[aria-busy=false] .score:not(.outdated)')
      await press(student, 'Hand in')
      await see(student, 'The last checks gave only 0 of 4 points')
      await press(student, 'Cancel')
      await assertFocus(student, 'Hand in')
      assert.match(await violin(`class grade ${name} --use last`), /ada +4\/4/)
    })

    it('an update and a reset outdate the results, which the grades keep', async () => {
      await sh(`${route}; echo mine >/root/notes`)
      await press(teacher, 'Check all')
      await see(teacher, '1 of 2 pass all checks')
      writeExercise('corrected')
      await violin(`class update ${name} --yes`)
      await see(teacher, '2 with outdated checks')
      assert.match(await teacher.innerText('header'), /0 of 2 pass/)
      await press(teacher, 'Check all')
      await see(teacher, '1 of 2 pass all checks')
      assert.deepEqual(await teacher.locator('th.check span').allTextContents(), ['corrected'])
      const trashed = async (): Promise<number> => (await violin('trash')).split(`${name}-ada`).length
      const earlier = await trashed()
      await press(teacher, 'Reset the copy of Ada')
      await press(teacher, 'Reset')
      await see(teacher, 'The reset of Ada is done')
      assert.match(await teacher.innerText('header'), /0 of 2 pass.*1 with outdated/s)
      await sh('test ! -e /root/notes')
      assert.ok((await trashed()) > earlier)
      await press(teacher, 'Download grades…')
      const grades = await download(teacher, 'Last hand-in')
      assert.match(grades, /\nada,Ada,\S+,4,4,.*hand-in.*version 1.*\nbob,'=1\+1,/)
      await violin(`class grade ${name} --use last -o ${name}.csv`)
      assert.equal(grades, readFileSync(join(cwd, `${name}.csv`), 'utf8'))
    })

    it('the focus follows the teacher into a copy, a capture and back', async () => {
      await press(teacher, 'Ada')
      await assertFocus(teacher, '‹ All students')
      await press(teacher, 'Capture pc:eth0')
      await teacher.waitForSelector('footer :focus')
      await press(teacher, '‹ All students')
      await assertFocus(teacher, 'Ada')
    })
  })
