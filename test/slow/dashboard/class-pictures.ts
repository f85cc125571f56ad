/** Makes the pictures of docs/guides/teaching.md. */
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { consoleOf, openRoom, resultsOf } from '../../web/class/classroom.ts'
import { openPage, type Window } from './browser.ts'

const names = [
  'Alice Martin',
  'Bob Okafor',
  'Carmen Ruiz',
  'Deepak Rao',
  'Emma Larsen',
  'Farid Haddad',
  'Grace Kim',
  'Hiro Tanaka'
]
const passed = [2, 4, 1, 3, 4, 0, 2, 2]
const task = `# Routing with OSPF
Make **web** reachable from **pc1**, over r2.

1. Enable OSPF on all three routers.
2. Announce \`10.0.4.0/24\` on r3.
3. Raise the cost of the link from r1 to r3.
4. Filter on r3, so that web cannot reach pc1.

Save the configuration of each router:

    vtysh -c write
`

export async function drawClass(browser: Browser, folder: string, window: Window): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const room = await openRoom(stack, names)
  room.task = task
  room.check = async ({ name }) => resultsOf(passed[names.indexOf(name)] ?? 0)
  for (const [place, { id }] of room.content.students.slice(0, -1).entries()) {
    const token = await room.tokenOf(id)
    if (place < 5) await room.send('/class/handIn', token, { student: id })
    if (place % 3 === 2) await room.open(consoleOf(token, id))
  }
  const { page } = await openPage(
    browser,
    `${room.origin}/#${await room.tokenOf('alice-martin')}`,
    window,
    stack
  )
  await page.waitForSelector('.task')
  for (const name of ['pc1', 'r1']) await page.click(`.node[data-entity="${name}"]`)
  await page.frameLocator('[title="Console of r1"]').getByText('r1:~#').waitFor()
  await page.keyboard.type('vtysh -c "show ip ospf neighbor"')
  await page.waitForSelector('.rate', { state: 'attached' })
  await page.screenshot({ path: join(folder, 'class-student.png') })
  const address = `${room.origin}/#${await room.tokenOf(null)}`
  const teacher = (await openPage(browser, address, { ...window, height: 420 }, stack)).page
  await teacher.click('text=Check all')
  await teacher.waitForSelector('[data-student="hiro-tanaka"] .score')
  await teacher.screenshot({ path: join(folder, 'class-teacher.png') })
}
