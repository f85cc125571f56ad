/** A lab of containerlab whose node writes to two bound folders, while the user works in their mirror. */
import assert from 'node:assert/strict'
import { cpSync, globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { buildTreeTool, treeToolPath } from '../../../support/tree-tool.ts'
import { inside, succeeded } from '../../../support/world.ts'
import { inspectDatabase, readOrEmpty, User, writeFiles } from './user.ts'
import { type Desk, isDatabase, isServed, rowsOfLog, serverLogOf, Writers } from './writers.ts'

export const node = 'bound/n1'
/** The importer makes a folder of the node from the first, and a shared folder from the second. */
const binds = { app: '/var/lib/app', data: '/data' } as const
const sources = Object.keys(binds)

const inMirror = (path: string): string => path.replace(/^(\/var\/lib)?\//, '')

export class BoundLab {
  readonly writers: Writers
  readonly user: User
  readonly #desk: Desk
  readonly #folder: string

  /** The database of `walSource` has a write-ahead log, and the other a journal. */
  constructor(desk: Desk, walSource: keyof typeof binds) {
    const folder = join(desk.folder, 'bound')
    const written = Object.values(binds).flatMap((path) =>
      ['db/rows.db', 'log/open', 'server/rows.db'].map((file) => `${path}/${file}`)
    )
    this.#desk = desk
    this.#folder = folder
    this.writers = new Writers(desk, node, written)
    this.user = new User(folder, sources)
    const n1 = {
      kind: 'linux',
      // The sessions of the writers and of the mirror take 24 MB of a virtual machine.
      memory: '128MB',
      binds: Object.entries({ ...binds, tool: treeToolPath }).map((bind) => bind.join(':')),
      exec: written
        .filter(isServed)
        .map((path) => `sh -c '${treeToolPath} serve ${path} >${serverLogOf(path)} 2>/dev/null'`)
    }
    writeFiles(folder, { 'bound.clab.yml': `name: bound\ntopology: ${JSON.stringify({ nodes: { n1 } })}\n` })
    cpSync(buildTreeTool(), join(folder, 'tool'))
    for (const source of sources) {
      writeFiles(join(folder, source), {
        'conf/main': '',
        'db/notes': '',
        'log/open': '',
        'server/about': ''
      })
      using database = new DatabaseSync(join(folder, source, 'db/rows.db'))
      database.exec(`pragma journal_mode = ${source === walSource ? 'wal' : 'delete'}`)
    }
  }

  async up(): Promise<void> {
    await this.#desk.host.violin('up', this.#folder, '--driver', this.#desk.driver, '--pull', 'never')
  }

  checkMirror(): void {
    this.writers.check('the mirror', (path) => {
      const file = join(this.#folder, inMirror(path))
      return isDatabase(path) ? inspectDatabase(file) : rowsOfLog(readOrEmpty(file))
    })
  }

  /** Ends the writers, saves, and checks all rows and edits. The user then deletes the rejected edits. */
  async check(): Promise<void> {
    const { host } = this.#desk
    await this.writers.checkMachine()
    const stdout = await host.violin('save', 'bound', '--json')
    const { skipped } = JSON.parse(stdout) as { readonly skipped: unknown }
    this.checkMirror()
    const rejectedFolder = join(this.#folder, '.violin-replaced/rejected')
    const rejected = await this.#checkEdits(rejectedFolder)
    assert.deepEqual(
      globSync(join(rejectedFolder, '*/*/server/*')),
      [],
      'files that the user never touches were rejected'
    )
    const own = await inside(
      host,
      node,
      'find',
      ...Object.values(binds),
      '-name',
      '.violin-*',
      '!',
      '-name',
      '.violin-new*'
    )
    assert.equal(own, '', 'the binds have files of VIOLIN')
    const status = rejected.length === 0 ? '' : succeeded(await host.runViolin(['status'])).stdout
    for (const path of rejected) {
      assert.ok(JSON.stringify(skipped).includes(path), `save does not name ${path}: ${stdout}`)
      assert.ok(status.includes(path) || /\d\s+more/.test(status), `status does not name ${path}: ${status}`)
    }
    rmSync(rejectedFolder, { recursive: true, force: true })
  }

  /** Returns the paths of the edits that have not arrived. */
  async #checkEdits(rejectedFolder: string): Promise<string[]> {
    const script = 'for folder; do grep -H ^edit $folder/conf/* $folder/db/notes $folder/log/open; done; true'
    const output = await inside(this.#desk.host, node, 'sh', '-c', script, 'sh', ...Object.values(binds))
    const arrived = new Set(output.split('\n').map(inMirror))
    const rejected: string[] = []
    for (const edit of this.user.edits) {
      const { path, line } = edit
      const hasLine = (file: string): boolean => readOrEmpty(file).includes(`${line}\n`)
      if (arrived.has(`${path}:${line}`)) {
        assert.ok(
          hasLine(join(this.#folder, path)),
          `${line} of ${path} is in the node, but not in the mirror`
        )
        continue
      }
      assert.ok(
        globSync(join(rejectedFolder, '*', path)).some(hasLine),
        `${line} of ${path} is neither in the node nor among the rejected edits`
      )
      assert.ok(
        !path.includes('/conf/'),
        `${line} of ${path} was rejected, although the node never writes there`
      )
      this.user.edits.delete(edit)
      rejected.push(path)
    }
    return rejected
  }
}
