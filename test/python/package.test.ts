/** The Python package, with the system's Python against a daemon in memory. */
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { needs } from '../support/abilities.ts'
import { program, startBench } from '../cli/violin.ts'
import { until } from '../support/until.ts'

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
async function runPython(code: string, violin: string = program): Promise<string> {
  const env = {
    ...process.env,
    PYTHONPATH: join(root, 'python'),
    PYTHONDONTWRITEBYTECODE: '1',
    VIOLIN: violin,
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

const withPython = needs({ program: 'python3', package: 'python3' })
const hasPandas = spawnSync('python3', ['-c', 'import pandas']).status === 0

test('a topology of objects is applied, runs programs, and is deleted', withPython, async () => {
  assert.match(await runPython(script), /^standard input:1:\d+: "Bad name" is not a valid name/)
})

test('`with` deletes only what its client created, and `delete` deletes any', withPython, async () => {
  const code = `
from violin import Topology, connect
pair = Topology("pair", lans={"l": {"subnet": "10.0.0.0/24"}}, hosts={"a": {"lan": "l"}})
pair.host("b", "l")
first, other = connect(), connect()
names = lambda: [row["name"] for row in first.api("list")]
assert len(first.apply(pair).entities()) == 2
for found in (other.violin("pair"), other.apply(pair), pair.apply()):
    with found:
        cat = found.spawn("a", ["cat"])
        found.spawn("a", ["cat"]).close()
    assert (names(), cat.wait()) == (["net", "pair"], 129)
with first.violin("pair"): pass
assert names() == ["net"]
with first.apply(pair): other.violin("pair").delete()
print(names())`
  assert.equal(await runPython(code), "['net']\n")
})

test('every call rejects an unknown option, and names the nearest one', withPython, async () => {
  const code = `
import inspect, violin
def error_of(call, *args, **options):
    try: call(*args, **options)
    except (TypeError, violin.ViolinError) as error: return str(error)

exported = [getattr(violin, name) for name in violin.__all__]
classes = [one for one in exported if inspect.isclass(one)]
methods = [one for each in classes for name, one in inspect.getmembers(each, inspect.isfunction) if name[0] != "_"]
open_ended = []
for call in methods + [one for one in exported if inspect.isfunction(one)]:
    if inspect.getfullargspec(inspect.unwrap(call)).varkw: open_ended.append(call.__qualname__)
    else: assert 'has no option "unknown"' in error_of(call, unknown=1), call
print(*sorted(set(open_ended)))
host = violin.connect()
net = host.violin("net")
print(error_of(net.partition, "a", "b", oneway=True))
print(error_of(host.apply, {}, timeout_ms=5))
print(error_of(net.link, "a", dealy="1ms"))
print(error_of(host.api, "show", nmae="net").split(" (")[0])
print(error_of(net.kill, "a", "b").split("() ")[1])`
  assert.deepEqual((await runPython(code)).trimEnd().split('\n'), [
    // These pass their keywords to a parser that rejects unknown ones.
    'Client.api Client.run Entity.connect Topology.host Topology.lan Topology.router Violin.link run',
    'Violin.partition() has no option "oneway"; did you mean `one_way`?',
    'Client.apply() has no option "timeout_ms"; did you mean `timeout`?',
    'a link has no setting "dealy"; did you mean `delay`?',
    'show has no field "nmae"; did you mean `name`?',
    'takes 2 positional arguments but 3 were given'
  ])
})

test('run() warns of a failed step, and returns texts as they were', withPython, async () => {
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

test('all calls, also of threads, use one process of $VIOLIN', withPython, async () => {
  const starts = join(bench.dir, 'starts')
  const code = `
import os, pathlib
from concurrent.futures import ThreadPoolExecutor
from violin import ViolinError, connect

def error_of(call):
    try: call()
    except ViolinError as error: return error

host = connect()
net = host.violin("net")
os.chdir(os.environ["VIOLIN_DIR"])
with ThreadPoolExecutor(4) as pool:
    assert list(pool.map(lambda n: net.exec("a", ["cat"], input=str(n)).stdout, range(8))) == list("01234567")
large = net.exec("a", "head -c 17000000 /dev/zero >&2; echo end")
assert (len(large.stderr), large.stdout) == (17000000, "end\\n")
assert net.exec("nobody", "true", check=False).status == 125
assert error_of(lambda: net.exec("a", ["sleep", "600"], timeout=0)).code == "timeout"

with net.spawn("a", ["cat"]) as cat:
    cat.write("one\\ntwo\\nthree\\n")
    assert cat.wait_for_line("tw") == "two"
    # Ctrl-C reaches the whole process group. Here the program of the call sends it.
    bridge = open("starts").read().strip()
    try: net.exec("a", f"kill -INT {bridge} {os.getpid()}; exec sleep 600")
    except KeyboardInterrupt: print("interrupted")
    cat.close_input()
    assert (list(cat), cat.wait()) == (["three"], 0)

pathlib.Path("local").write_bytes(bytes(range(256)))
net.copy_to("a", pathlib.Path("local"), os.path.abspath("inside"))
net.copy_from("a", os.path.abspath("inside"), "back")
assert pathlib.Path("back").read_bytes() == bytes(range(256))
assert host.api("hosts")[0]["name"] == "princeton"
assert [row["kind"] for row in host.api("drain", off=True, timeoutMs=1)] == ["done"]
assert [row["to"] for row in net.watch()] == ["degraded"]
assert error_of(lambda: host.api("ping")).code == "usage"
assert error_of(lambda: net.link("a", delay="soon")).code == "usage"
print(str(error_of(lambda: host.apply({"name": "x", "lans": {}, "hosts": {"a": {"lan": "l"}}}))).split(":")[0])
net.spawn("a", ["sleep", "600"])`
  const output = await runPython(code, `sh -c 'echo $$ >>${starts}; exec ${program} "$@"' sh`)
  assert.equal(output, 'interrupted\ntopology.hosts.a.lan\n')
  assert.match(await readFile(starts, 'utf8'), /^\d+\n$/)
  await until(
    'the end of all programs',
    async () => bench.service.programs,
    (count) => count === 0
  )
})

test('a $VIOLIN that fails is reported, and a forked process starts its own', withPython, async () => {
  const code = `
import os
from violin import ViolinError, violins
program, os.environ["VIOLIN"] = os.environ["VIOLIN"], "sh -c 'echo no password >&2; exit 3'"
try: violins()
except ViolinError as error: print(error, flush=True)
os.environ["VIOLIN"] = program
count = len(violins())
if os.fork() == 0: raise SystemExit(len(violins()) - count)
assert os.wait()[1] == 0 and len(violins()) == count`
  assert.equal(await runPython(code), '`violin bridge` ended with status 3: no password\n')
})

test('with pandas, tables are data frames', { skip: !hasPandas && 'python3 has no pandas' }, async () => {
  const code = 'from violin import violins\nprint(type(violins()).__name__, list(violins().name))'
  assert.equal(await runPython(code), "DataFrame ['net']\n")
})
