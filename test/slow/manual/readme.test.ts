/**
 * Runs the commands of the README and of docs/. The word after a fence defines the kind of a block:
 *
 * - `sh`: commands to run, page by page and in order. A page that founds a mesh (`init`, `up`) starts on a host
 *   without a mesh, any other on `princeton`, which has a mesh with `purdue`. `sh purdue` runs there.
 *   Guides found no mesh: their `up` uses that of `princeton`.
 * - `console`: an example with commands after `$` and their output. Only the usage of `violin` is checked.
 * - other words: not commands.
 */
import assert from 'node:assert/strict'
import { globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, describe, it } from 'node:test'
import { type Application, run } from '@stricli/core'
import type { LabHost } from '#test-mesh/host.ts'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import { buildApp } from '#cli/app.ts'
import { type Context, parseGlobalOptions } from '#cli/base/context.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { nearMs, until } from '../../support/world.ts'

interface Block {
  readonly info: string
  readonly text: string
}

interface Page {
  readonly path: string
  readonly blocks: readonly Block[]
}

const root = resolve(import.meta.dirname, '../../..')
const pages = ['README.md', ...globSync('docs/**/*.md', { cwd: root }).toSorted()].map(readPage)
const played = pages.filter(({ blocks }) => blocks.some(isPlayed))
const foundsMesh = ({ path, blocks }: Page): boolean =>
  !path.startsWith('docs/guides/') &&
  blocks.some((one) => isPlayed(one) && / init |^violin up /m.test(one.text))

/** What `npm start` does after set-up and build. */
const startCommand =
  /^exec (.*) "\$@"$/m.exec(readFileSync(join(root, 'scripts/start'), 'utf8'))?.[1] ?? 'false'

/** Time limit for all commands of a page. */
const pageMs = 150_000

const lab = await Lab.create(['princeton', 'purdue', 'reader'].map((name) => ({ name, delayMs: nearMs })))
const work = mkdtempSync(join(tmpdir(), 'vr-'))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(work, { recursive: true, force: true })
})
// Pages use files of the project, and write others.
for (const name of readdirSync(root)) symlinkSync(join(root, name), join(work, name))

function readPage(path: string): Page {
  const text = readFileSync(join(root, path), 'utf8')
  const blocks = [...text.matchAll(/^ *```([^\n]*)\n(.*?)^ *```$/gms)].map(([, info = '', body = '']) => ({
    info,
    text: body
  }))
  return { path, blocks }
}

function isPlayed({ info }: Block): boolean {
  return info === 'sh' || info.startsWith('sh ')
}

/** Returns the commands of a page as one script; each block runs on its host. */
function scriptOf({ blocks }: Page, home: string): string {
  const commands = blocks.filter(isPlayed).map(({ info, text }) => {
    const host = info.split(' ')[1]
    const typed = text
      // Set-up and build are already done. Building again would remove the program from other tests.
      .replaceAll(/^npm run (setup|build)$/gm, 'true')
      .replaceAll(/^npm start$/gm, startCommand)
      // Uses a separate folder, so that two pages can run at once.
      .replaceAll('/tmp/violin-', `${work}/`)
    return `export VIOLIN_DIR=${lab.host(host ?? home).folder}\n${typed}`
  })
  return ['shopt -s expand_aliases', 'set -eux -o pipefail', ...commands].join('\n')
}

async function play(page: Page, host: LabHost): Promise<void> {
  const { status, stdout, stderr } = await host.run(['bash', '-c', scriptOf(page, host.name)], {
    cwd: work,
    timeoutMs: pageMs,
    env: { PATH: `${join(root, 'bin')}:${process.env['PATH'] ?? ''}` }
  })
  assert.equal(status, 0, `${page.path}: ${stdout}${stderr}`)
  // The partition stops the first request, and the second one succeeds.
  if (page.path === 'docs/guides/faults.md') assert.match(stdout, /^no answer\nweb has no faults\nhello$/m)
}

describe('a page of the manual', { concurrency: true }, () => {
  it('works without a host', async () => {
    const reader = lab.host('reader')
    const tours = played.filter(foundsMesh)
    assert.ok(tours.length > 0)
    for (const page of tours) {
      // Hosts of a lab have no Internet, so `up` cannot build the image.
      if (page.blocks.some(({ text }) => text.includes('image: router'))) {
        mkdirSync(reader.folder, { recursive: true, mode: 0o700 })
        await giveRouterImage(reader.folder)
      }
      await play(page, reader)
      // A daemon reports that it has left before it exits.
      const isOver = (left: readonly unknown[]): boolean => left.length === 0
      await until('all of it ended', async () => reader.processes(), isOver, 20_000)
      // A page that only stops its daemon leaves an identity.
      await reader.wipe()
    }
  })

  describe('works on a host of a mesh', { concurrency: 1 }, () => {
    const princeton = lab.host('princeton')
    it('after creating a mesh', async () => {
      await princeton.violin('init', '--name', princeton.name)
      await giveRouterImage(princeton.folder)
      await princeton.startDaemon()
      await joinMesh(lab.host('purdue'), await lab.invite(1))
      await giveRouterImage(lab.host('purdue').folder)
      const areTwo = (rows: unknown): boolean => JSON.stringify(rows).match(/"alive"/g)?.length === 2
      await until('both hosts', () => princeton.json('hosts'), areTwo)
    })
    for (const page of played.filter((one) => !foundsMesh(one))) it(page.path, () => play(page, princeton))
  })
})

describe('a block of commands', () => {
  for (const { path, blocks } of pages) {
    it(`is marked as played or as an excerpt: ${path}`, () => {
      const text = readFileSync(join(root, path), 'utf8')
      assert.deepEqual(
        blocks.filter(({ info }) => info === ''),
        [],
        'write ```sh, ```console or ```text'
      )
      assert.deepEqual(
        text.match(/^ {4,}(\$|violin|npm|bin\/\w+|sudo|cp|mkdir) .*/gm),
        null,
        'commands need a fence'
      )
    })
    it(`uses existing commands: ${path}`, async () => {
      for (const { info, text } of blocks)
        for (const [, line = ''] of info === 'console' ? text.matchAll(/^\$ violin (.*)$/gm) : [])
          assert.equal(await usageError(line), '', `violin ${line}`)
    })
  }
})

/** Parses a command line without running the command, and returns the error. */
async function usageError(line: string): Promise<string> {
  const app = await buildApp(() => 1)
  disarm(app.root)
  let printed = ''
  const output = { write: (text: string) => void (printed += text) }
  const [command = ''] = line.split(/ [|>&] ?/)
  const words = [...command.matchAll(/'([^']*)'|"([^"]*)"|(\S+)/g)].map(([, a, b, c]) => a ?? b ?? c ?? '')
  await run(app, parseGlobalOptions(words, {}).args, { process: { stdout: output, stderr: output } } as never)
  return printed
}

/** Replaces every command by one that only parses its arguments. */
function disarm(target: Application<Context>['root']): void {
  if ('getAllEntries' in target) for (const one of target.getAllEntries()) disarm(one.target)
  else Object.assign(target, { loader: () => Promise.resolve(() => undefined) })
}
