/** Runs the commands that replace files on a small disk, with more and more free space until they succeed. */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { after, test } from 'node:test'
import { promisify } from 'node:util'
import { asNamespaceRoot, needs } from '../../support/abilities.ts'
import { program, startBench } from '../../cli/violin.ts'

type Files = Record<string, string>

const withMounts = needs('namespaces')
const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const twoPages = 'line\n'.repeat(1_500)

/** Runs a command in a copy of the folder $1 with $2 free pages, prints its status, and copies the result to $1.after. */
const onSmallDisk = `folder=$1 pages=$2; shift 2
mkdir "$folder.disk"; mount -t tmpfs -o size=1m none "$folder.disk"; cd "$folder.disk"; cp -r "$folder/." .
head -c $((($(stat -f -c %a .) - pages) * 4096)) /dev/zero >ballast
"$@" >/dev/null && echo 0 || echo $?
rm ballast; cp -r . "$folder.after"`

function folderWith(files: Files): string {
  const folder = mkdtempSync(join(bench.dir, 'files-'))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    writeFileSync(join(folder, path), text)
  }
  return folder
}

function contentOf(folder: string): Files {
  const read = (path: string): string => (statSync(path).isFile() ? readFileSync(path, 'utf8') : 'a folder')
  const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  return Object.fromEntries(paths.map((path) => [path, read(join(folder, path))]))
}

/** Checks that each failure names its cause and changes nothing. Returns the files after the success. */
async function untilItFits(former: Files, ...args: string[]): Promise<Files> {
  for (let pages = 0; ; pages++) {
    const folder = folderWith(former)
    const argv = [
      ...asNamespaceRoot,
      '--mount',
      'sh',
      '-ec',
      onSmallDisk,
      'sh',
      folder,
      String(pages),
      program,
      '--dir',
      bench.dir,
      ...args
    ]
    const { stdout, stderr } = await promisify(execFile)('unshare', argv)
    const files = contentOf(`${folder}.after`)
    if (stdout === '0\n' && pages > 0) return files
    const partial = /partial results are in \S+\/(\S+);/.exec(stderr)?.[1]
    const others = Object.entries(files).filter(([path]) => path.split('/')[0] !== partial)
    assert.deepEqual(Object.fromEntries(others), contentOf(folder))
    assert.equal(stdout, '1\n', stderr)
    assert.match(stderr, /^violin: .*free space/m)
  }
}

test('`import --force` replaces the topology and its files together', withMounts, async () => {
  const lab = folderWith({ 'lab.conf': 'a[0]=A\n', 'a/srv/data': twoPages })
  const former = { 'l.yaml': 'former', 'l.files/empty': '' }
  const files = await untilItFits(former, 'import', lab, '-o', 'l.yaml', '--force', '--pull', 'never')
  assert.equal(files['l.files/a/srv/data'], twoPages)
})

test('`run --force` keeps the former results', withMounts, async () => {
  const gathered = join(folderWith({ data: twoPages.repeat(2) }), 'data')
  const scenario = folderWith({
    't.yaml': 'name: t\nlans: { l: {} }\nhosts: { a: { lan: l } }\n',
    's.yaml': `name: s\ntopology: t.yaml\nsteps: [{ gather: a, files: [${gathered}] }]\n`
  })
  const former = { 's.results/results.jsonl': 'former', 's.results/experiment/s.yaml': 'former' }
  const files = await untilItFits(former, 'run', join(scenario, 's.yaml'), '--force')
  assert.deepEqual(
    Object.keys(files).filter((path) => !path.includes('/')),
    ['s.results']
  )
})

test('`save` keeps the former file', withMounts, async () => {
  const inside = join(folderWith({ data: twoPages }), 'data')
  const former = {
    'kept.violin.yaml': `name: kept\nlans: { l: {} }\nhosts: { a: { lan: l, files: { ${inside}: data } } }\n`,
    data: 'former'
  }
  await bench.violin(['apply', folderWith(former)])
  assert.equal((await untilItFits(former, 'save', 'kept'))['data'], twoPages)
})

test('`cp` leaves no part of a file or a folder', withMounts, async () => {
  const inside = folderWith({ data: twoPages })
  assert.equal((await untilItFits({ data: 'former' }, 'cp', `net/a:${inside}/data`, '.'))['data'], twoPages)
  assert.equal((await untilItFits({}, 'cp', `net/a:${inside}`, 'copy'))['copy/data'], twoPages)
})
