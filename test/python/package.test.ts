/** The Python package, with the system's Python against a daemon in memory. */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { program, startBench } from '../cli/violin.ts'

const root = resolve(import.meta.dirname, '../..')
const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())

const script = `
from violin import Topology, ViolinError, violins

net = Topology("pair", driver="netns")
lan = net.lan("lan1", subnet="10.0.0.0/24")
net.host("a", lan, env={"WORD": "hello"})
net.router("r").connect(lan, ip="10.0.0.9", link={"delay": "20ms"})
with net.apply(timeout=20) as pair:
    entities = {row["name"]: row for row in pair.show()["entities"]}
    assert entities["r"]["nics"][0]["ips"] == ["10.0.0.9/24"], entities
    assert entities["r"]["nics"][0]["link"] == {"delay": "20ms"}, entities
    assert pair.exec("a", "cat; echo two >&2", input="one").stdout == "one"
    assert pair.exec("a", ["sh", "-c", "exit 3"], check=False).status == 3
    assert len(pair.entities()) == 2
assert len(violins()) == 1
try:
    Topology("Bad name").apply()
except ViolinError as error:
    print(error)
`

/** Runs a Python program with the package, and returns its output. */
async function runPython(code: string): Promise<string> {
  const env = {
    ...process.env,
    PYTHONPATH: join(root, 'python'),
    PYTHONDONTWRITEBYTECODE: '1',
    VIOLIN: program,
    VIOLIN_DIR: bench.dir
  }
  const child = spawn('python3', ['-c', code], { env, stdio: ['ignore', 'pipe', 'pipe'] })
  const [stdout, stderr, [status]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close')
  ])
  assert.equal(status, 0, stderr)
  return stdout
}

/** Returns the reason to skip a test; false: Python has the module. */
function missing(module: string): string | false {
  return spawnSync('python3', ['-c', `import ${module}`]).status === 0 ? false : `python3 has no ${module}`
}

test(
  'a topology of objects is applied, runs programs, and is deleted',
  { skip: missing('json') },
  async () => {
    assert.match(await runPython(script), /^standard input:1:\d+: "Bad name" is not a valid name/)
  }
)

test('run() warns of a failed step, and returns texts as they were', { skip: missing('json') }, async () => {
  const experiment = `name: e
topology: t.violin.yaml
matrix: { v: ['=1+1'] }
repeat: 2
steps: [{ name: m, exec: a, run: 'echo 5; [ $REPETITION = 1 ] # \${v}' }]`
  await writeFile(join(bench.dir, 'e.yaml'), experiment)
  await writeFile(
    join(bench.dir, 't.violin.yaml'),
    'name: t\nlans: { l: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: l } }'
  )
  const code = `
import os, warnings
from violin import run
os.chdir(os.environ["VIOLIN_DIR"])
with warnings.catch_warnings(record=True) as caught:
    rows = run("e.yaml", "results")
print(list(rows.v) if hasattr(rows, "v") else [row["v"] for row in rows])
for one in caught: print(one.message)`
  assert.equal(
    await runPython(code),
    "['=1+1']\nm failed in run 2: status 1\nm has no printed number in run 2\n"
  )
})

test('with pandas, tables are data frames', { skip: missing('pandas') }, async () => {
  const code = 'from violin import violins\nprint(type(violins()).__name__, list(violins().name))'
  assert.equal(await runPython(code), "DataFrame ['net']\n")
})
