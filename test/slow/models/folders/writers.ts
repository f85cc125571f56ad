/** The programs that write inside a machine during an operation, and the rows that they have acknowledged. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { text } from 'node:stream/consumers'
import type { LabHost } from '#test-mesh/host.ts'
import { checkDatabase, type Database, startWriter } from '../../../support/tree-tool.ts'
import { clientOf, inside } from '../../../support/world.ts'

/** The host on which the user types, and the user's folder. */
export interface Desk {
  readonly host: LabHost
  readonly folder: string
  readonly driver: string
}

/** Like the writer of a database, it outlives its session, and has its file open all the time. */
const logScript = `trap '' PIPE; exec 3>>$0; : >/run/logging-$1; n=0
while [ -e /run/logging-$1 ]; do n=$((n + 1)); echo $1-$n >&3 && $2 && echo $1-$n; sleep $3; done`

/** Returns the file with the rows that the server of a database has acknowledged. The node's start runs that server. */
export function serverLogOf(path: string): string {
  return `/run/${path.replaceAll('/', '_')}`
}

export function isServed(path: string): boolean {
  return path.includes('/server/')
}

export function isDatabase(path: string): boolean {
  return path.endsWith('.db')
}

export function rowsOfLog(content: string): Database {
  return { integrity: 'ok', keys: new Set(content.split('\n')) }
}

export class Writers {
  readonly #desk: Desk
  readonly #target: string
  /** By the path of a database or a log. */
  readonly #rows: ReadonlyMap<string, string[]>

  constructor(desk: Desk, target: string, paths: readonly string[]) {
    this.#desk = desk
    this.#target = target
    this.#rows = new Map(paths.map((path) => [path, []]))
  }

  get rowCount(): number {
    return [...this.#rows.values()].flat().length
  }

  /** Starts the writers. Returns a function that closes their sessions, and notes the acknowledged rows. */
  async start(): Promise<() => Promise<void>> {
    const sessions = new Map<string[], () => Promise<string[]>>()
    for (const [path, rows] of this.#rows) sessions.set(rows, await this.#startOne(path))
    return async () => {
      for (const [rows, close] of sessions) rows.push(...(await close()))
      sessions.clear()
    }
  }

  /** Ends the writers, and checks the files of the machine. */
  async checkMachine(): Promise<void> {
    const { host } = this.#desk
    const found = new Map<string, Database>()
    for (const path of this.#rows.keys())
      found.set(
        path,
        isDatabase(path)
          ? await checkDatabase(host, this.#target, path)
          : rowsOfLog(await inside(host, this.#target, 'sh', '-c', 'rm -f /run/logging-*; cat $0', path))
      )
    this.check(this.#target, (path) => found.get(path) as Database)
  }

  /** Throws unless each file is intact, and has its acknowledged rows. */
  check(place: string, read: (path: string) => Database): void {
    const problems = [...this.#rows].flatMap(([path, rows]) => {
      const { integrity, keys } = read(path)
      const lost = rows.filter((row) => !keys.has(row))
      return [
        ...(integrity === 'ok' ? [] : [`${path} is damaged (${integrity.slice(0, 80)})`]),
        ...(lost.length === 0
          ? []
          : [
              `${path} lacks ${lost.length} of ${rows.length} acknowledged rows, first row ${rows.indexOf(lost[0] ?? '') + 1}`
            ])
      ]
    })
    assert.ok(problems.length === 0, `in ${place}: ${problems.join('; ')}`)
  }

  #startOne(path: string): Promise<() => Promise<string[]>> {
    // A server that has ended, or cannot write, prints no further row.
    if (isServed(path)) return this.#readRows(['tail', '-n', '0', '-f', serverLogOf(path)])
    return isDatabase(path) ? startWriter(this.#desk.host, this.#target, path) : this.#startLog(path)
  }

  #startLog(path: string): Promise<() => Promise<string[]>> {
    const { driver } = this.#desk
    // A `netns` machine shares the cache of its host, which no simulated reboot loses. In others, each process is expensive.
    // There, a session also ends only after two seconds without output.
    const flushAndPause = driver === 'netns' ? [':', '0.2'] : ['sync', '3']
    const args = [logScript, path, randomUUID().slice(0, 8), ...flushAndPause]
    return this.#readRows(['sh', '-c', 'setsid sh -c "$@" & wait', 'sh', ...args])
  }

  async #readRows(argv: readonly string[]): Promise<() => Promise<string[]>> {
    const [violin = '', entity = ''] = this.#target.split('/')
    const writer = await clientOf(this.#desk.host).violin(violin).spawn(entity, argv)
    const first = await writer.waitForLine('')
    const others = text(writer.stdout)
    return async () => {
      await writer.stop()
      return [first, ...(await others).split('\n').slice(0, -1)]
    }
  }
}
