/** Help texts and tables fit a terminal of 80 columns, whatever is in them. */
import assert from 'node:assert/strict'
import { stripVTControlCharacters } from 'node:util'
import { after, before, describe, it } from 'node:test'
import { type Application, run } from '@stricli/core'
import { buildApp } from '#cli/app.ts'
import type { Context } from '#cli/base/context.ts'
import { helpText } from '#cli/base/help.ts'
import { overview } from '#cli/overview.ts'
import { type Bench, onTerminal, startBench } from './violin.ts'

const columns = 80
const app = await buildApp(() => 1)

function assertFits(text: string): void {
  const wide = text.split(/\r?\n/).filter((row) => stripVTControlCharacters(row).length > columns)
  assert.deepEqual(wide, [])
}

/** Every command and group of commands below a group. */
function commandsBelow(target: Application<Context>['root'], words: readonly string[] = []): string[][] {
  if (!('getAllEntries' in target)) return [[...words]]
  const below = target
    .getAllEntries()
    .flatMap((one) => commandsBelow(one.target, [...words, one.name.original]))
  return words.length === 0 ? below : [[...words], ...below]
}

async function helpOf(words: readonly string[]): Promise<string> {
  let text = ''
  const stdout = { write: (part: string) => void (text += helpText(part).text) }
  await run(app, [...words, '--help'], { process: { stdout, stderr: stdout } } as never)
  return text
}

describe('in 80 columns', () => {
  it('fits the overview in 24 lines, whose topics lead to all commands', async () => {
    const textOf = async (...args: string[]): Promise<string> => (await overview(args))?.text ?? ''
    const verbsIn = (text: string): string[] => text.match(/(?<=^  )[a-z]+/gm) ?? []
    const text = await textOf('--help')
    const all = verbsIn(await textOf('--help-all'))
    assertFits(text)
    assert.ok(text.split('\n').length <= 24)
    const topics = /^Topics: (.*)/m.exec(text)?.[1]?.split(' ') ?? []
    assert.deepEqual((await Promise.all(topics.map((topic) => textOf('help', topic)))).flatMap(verbsIn), all)
    for (const verb of all) assert.equal(await textOf('help', verb), '')
  })

  it('fits the list of all commands', async () => {
    const { text } = (await overview(['--help', '--all'])) ?? assert.fail()
    assertFits(text)
    const listed = Array.from(text.matchAll(/^  ([a-z-]+) /gm), ([, name]) => name)
    assert.deepEqual(new Set(listed), new Set(commandsBelow(app.root).map(([verb]) => verb)))
  })

  const commands = commandsBelow(app.root)
  assert.ok(commands.length > 40)
  for (const words of commands)
    it(`fits violin ${words.join(' ')} --help`, async () => {
      const text = await helpOf(words)
      assert.match(text, /^USAGE\n/)
      assertFits(text)
    })
})

describe('a table of long names in a terminal of 80 columns', () => {
  const long = (name: string): string => name.padEnd(32, '-long')
  const topology = `name: ${long('net')}
lans:
  ${long('lan')}: { subnet: 192.168.100.0/24, ipv6: 'fd00:1234:5678:9abc::/64' }
hosts:
  ${long('first')}: { lan: ${long('lan')}, link: { delay: 20ms, jitter: 2ms, loss: 1%, rate: 10mbit } }
  ${long('second')}: { lan: ${long('lan')} }
`
  let bench: Bench

  before(async () => {
    bench = await startBench()
    const { status, stderr } = await bench.violin(['apply', '-'], { input: topology })
    assert.equal(status, 0, stderr)
  })
  after(() => bench[Symbol.asyncDispose]())

  for (const verb of [
    ['show', long('net')],
    ['show', long('net'), '--wide'],
    ['hosts', '--wide'],
    ['list'],
    ['trace', `${long('net')}/${long('first')}`, long('second')],
    ['image', 'list'],
    ['link', 'show', long('net')]
  ])
    it(`fits: ${verb.join(' ')}`, async () => {
      const { stdout, status } = await onTerminal(bench, verb, '')
      assert.equal(status, 0, stdout)
      assertFits(stdout)
    })

  it('wraps long names without losing characters', async () => {
    const { stdout } = await onTerminal(bench, ['list'], '')
    const first = stripVTControlCharacters(stdout)
      .split(/\r?\n/)
      .map((row) => row.split(/ {2,}/)[0])
      .join('')
    assert.ok(first.includes(long('net')), stdout)
  })
})
