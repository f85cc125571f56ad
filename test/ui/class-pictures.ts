/** Makes the pictures of docs/guides/teaching.md. */
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { consoleOf, openRoom, resultsOf } from '../classroom/classroom.ts'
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

export async function drawClass(browser: Browser, folder: string, window: Window): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const room = await openRoom(stack, names)
  room.check = async ({ name }) => resultsOf(passed[names.indexOf(name)] ?? 0)
  for (const [place, { id }] of room.content.students.slice(0, -1).entries()) {
    const token = await room.tokenOf(id)
    if (place % 3 === 2) await room.open(consoleOf(token, id))
  }
  const { page } = await openPage(
    browser,
    `${room.origin}/#${await room.tokenOf('alice-martin')}`,
    window,
    stack
  )
  await page.waitForSelector('.hint')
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
