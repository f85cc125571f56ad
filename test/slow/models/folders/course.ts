/** A class whose teacher corrects files, while the programs of its student write. */
import assert from 'node:assert/strict'
import { appendFileSync, cpSync } from 'node:fs'
import { join } from 'node:path'
import type { Random } from '../../../../sim/random.ts'
import { buildTreeTool, treeToolPath } from '../../../support/tree-tool.ts'
import { exec } from '../../../support/world.ts'
import { writeFiles } from './user.ts'
import { type Desk, Writers } from './writers.ts'

export const studentMachine = 'ex-ada/pc'
/** The teacher's files, with their paths in the machine. */
const handouts = {
  conf: '/etc/app.conf',
  notes: '/root/notes',
  'common/task': '/shared/task',
  'common/log': '/shared/log'
}
const written = ['/root/rows.db', '/shared/rows.db', '/root/notes', '/shared/log']

export class Course {
  readonly writers: Writers
  readonly #desk: Desk
  readonly #folder: string
  /** The last correction of each path. */
  readonly #corrections = new Map<string, string>()

  constructor(desk: Desk) {
    this.#desk = desk
    this.#folder = join(desk.folder, 'course')
    this.writers = new Writers(desk, studentMachine, written)
    const files = { [handouts.conf]: 'conf', [handouts.notes]: 'notes', [treeToolPath]: 'tool' }
    const pc = { lan: 'l', driver: desk.driver, files, shared: { '/shared': 'common' } }
    writeFiles(this.#folder, {
      ...Object.fromEntries(Object.keys(handouts).map((name) => [name, 'first\n'])),
      'ex.violin.yaml': JSON.stringify({ name: 'ex', lans: { l: {} }, hosts: { pc } }),
      'roster.csv': 'name\nAda\n'
    })
    cpSync(buildTreeTool(), join(this.#folder, 'tool'))
  }

  async start(): Promise<void> {
    await this.#desk.host.violin(
      'class',
      'start',
      join(this.#folder, 'ex.violin.yaml'),
      join(this.#folder, 'roster.csv')
    )
  }

  async update(random: Random): Promise<void> {
    for (let left = 1 + random.below(3); left > 0; left--) {
      const [name, path] = random.pick(Object.entries(handouts))
      const line = `correction ${random.below(2 ** 30)}\n`
      appendFileSync(join(this.#folder, name), line)
      this.#corrections.set(path, line)
    }
    await this.#desk.host.violin('class', 'update', 'ex', '--yes')
  }

  /** Ends the writers, and checks all rows and corrections. */
  async check(): Promise<void> {
    await this.writers.checkMachine()
    for (const [path, line] of this.#corrections) {
      const expected = written.includes(path) ? `${path}.new` : path
      const { stdout } = await exec(this.#desk.host, studentMachine, 'cat', expected)
      assert.ok(stdout.includes(line), `${expected} lacks the last correction`)
    }
  }
}
