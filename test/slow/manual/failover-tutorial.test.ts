/** Types the commands of docs/tutorials/failover.md into a shell, and compares their output with the page. */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { until } from '../../support/until.ts'
import { asOrdinaryUser, asRoot, inPlainContainer } from '../../support/limited-rights.ts'

const root = resolve(import.meta.dirname, '../../..')
const page = readFileSync(join(root, 'docs/tutorials/failover.md'), 'utf8')
const [first, ...commands] = Array.from(
  page.matchAll(/^\$ (.*)\n((?:[^$`].*\n)*)/gm),
  ([, command = '', shown = '']) => ({ command, shown })
)

interface Shell extends AsyncDisposable {
  /** Its TMPDIR and HOME. */
  readonly folder: string
  /** Returns the output of a command. Throws if the command fails. */
  type(command: string): Promise<string>
}

for (const { who, rights, skipped, hasJails } of [
  { who: 'root', rights: asRoot, skipped: 0, hasJails: true },
  { who: 'an ordinary user', rights: asOrdinaryUser, skipped: 2, hasJails: true },
  { who: 'root of a plain container', rights: inPlainContainer, skipped: 2, hasJails: false }
])
  test(`${who} keeps the demo, opens the dashboard, and switches hosts off and on`, async () => {
    await using shell = openShell(rights)
    assert.equal(first?.command, 'npm run demo -- --keep')
    // npm would also rebuild the bundle, which other tests use.
    const demo = await shell.type('bin/violin demo --keep')
    assert.match(demo, /broadcast was silent for \d+ ms/)
    assert.equal(demo.match(/^– skipped: .+\n +\S/gm)?.length ?? 0, skipped)
    assert.equal(/^warning: .*`withoutJail`.*files and network/m.test(demo), !hasJails)
    assert.equal(await shell.type('ss -Htuan not src 127.0.0.1'), '')
    for (const [line] of demo.matchAll(/^ +export .*/gm)) await shell.type(line)
    for (const { command, shown } of commands) await follow(shell, command, shown)
    assert.deepEqual(
      readdirSync(shell.folder).filter((name) => name.startsWith('violin-labs')),
      []
    )
    assert.equal(await shell.type('ss -Htuln'), '')
  })

async function follow(shell: Shell, command: string, shown: string): Promise<void> {
  const words = (text: string): string => text.replace('…', '').replaceAll(/\s+/g, ' ').trim()
  const isAsShown = (output: string): boolean => words(output).includes(words(shown))
  if (command === 'violin ui &') {
    await shell.type(`{ ${command} } >~/ui`)
    await until('the address', () => shell.type('cat ~/ui'), isAsShown)
    const browse = `fetch('http://127.0.0.1:4788').then((page) => page.text()).then(console.log)`
    assert.match(await shell.type(`scripts/run -e "${browse}"`), /<title>/)
  } else if (/^violin (hosts|show)/.test(command)) await until(shown, () => shell.type(command), isAsShown)
  else {
    const output = await shell.type(command)
    assert.ok(isAsShown(output), `${command}: ${output}`)
  }
}

function openShell([program = '', ...args]: readonly string[]): Shell {
  const folder = mkdtempSync(join(tmpdir(), 'v'))
  chmodSync(folder, 0o1777)
  const env = { PATH: process.env['PATH'], TMPDIR: folder, HOME: folder }
  const child = spawn(program, [...args, 'sh'], { cwd: root, env, stdio: ['pipe', 'pipe', 'ignore'] })
  const exited = once(child, 'exit')
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
  return {
    folder,
    async type(command) {
      child.stdin.write(`{ ${command}\n} </dev/null 2>&1; echo "exit status $?"\n`)
      const output: string[] = []
      for (let line = await lines.next(); line.done !== true; line = await lines.next()) {
        if (line.value === 'exit status 0') return output.join('\n')
        if (line.value.startsWith('exit status ')) break
        output.push(line.value)
      }
      return assert.fail(`${command}: ${output.join('\n')}`)
    },
    async [Symbol.asyncDispose]() {
      child.stdin.end('kill $!; bin/violin lab down --all\n')
      await exited
      rmSync(folder, { recursive: true })
    }
  }
}
