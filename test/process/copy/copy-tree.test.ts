/** Copies trees that change between the rounds. GNU tar compares them. */
import assert from 'node:assert/strict'
import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import * as fc from 'fast-check'
import { copyTreePath, receiveTree, senderOf } from '#process/copy/program.ts'
import { atRest, copyTree, hasChanges } from '#process/copy/rounds.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { fileNeeds, forMachines, needs, program } from '../../support/abilities.ts'

await fileNeeds(...forMachines)

function workplace(t: TestContext, parent = tmpdir()) {
  const cwd = mkdtempSync(join(parent, 'violin-copy-'))
  t.after(() => removeGuestFiles(cwd))
  const shell = (script: string): string =>
    execFileSync('bash', ['-c', script], { cwd, stdio: 'pipe', encoding: 'latin1', maxBuffer: 2 ** 26 })
  shell('mkdir from')
  const start = (...args: string[]) => spawn(copyTreePath, args, { cwd })
  const send = (change: () => unknown = () => null) =>
    buffer(
      copyTree(senderOf(start('send', 'from', '/run')), {
        freeze: async () => {
          await change()
        }
      })
    )
  const receive = (copy: Buffer) => receiveTree(start('receive', 'to', '/run'), Readable.from([copy]))
  const describe = (name: string): string[] => [
    shell(`find ${name} -printf '%P %M %n %T@ %l\\n' | sort`),
    hash('sha256', shell(`tar --sparse --sort=name -cf - -C ${name} .`))
  ]
  return {
    cwd,
    shell,
    start,
    send,
    receive,
    assertEqual: () => assert.deepEqual(describe('to'), describe('from'))
  }
}

const path = fc.constantFrom('a', 'b', 'c', 'a/a', 'a/b', 'b/a', "$'x\\n\\xff'")
const edit = fc.tuple(path, path, fc.nat(40), fc.nat(9)).map(([one, other, pages, kind]) => {
  const ifPlain = `[ ! -p ${one} ] &&`
  const write = `${ifPlain} yes ${pages} | head -c 70001 | dd of=${one} bs=4096 seek=${pages} conv=notrunc`
  return [
    write,
    write,
    `mkdir -p ${one}`,
    `rm -r ${one}`,
    `mv -T ${one} ${other}`,
    `ln -Tf ${one} ${other}`,
    `ln -Tsf ${other} ${one}`,
    `${ifPlain} truncate -s ${pages * 5000} ${one}`,
    `${ifPlain} fallocate -p -o ${pages * 4096} -l 16384 ${one}`,
    `chmod 7${pages % 8}0 ${one} || mkfifo ${one}`
  ][kind]
})
const edits = fc.array(edit, { minLength: 8, maxLength: 16 }).map((all) => `${all.join('\n')}\n:`)

test('any tree becomes equal to one that changed after it was copied ahead', async (t) => {
  const property = fc.property(edits, edits, edits, async (target, first, later) => {
    const { shell, send, receive, assertEqual } = workplace(t)
    shell(`mkdir to; cd to; ${target}; cd ../from; ${first}`)
    await receive(await send(() => shell(`cd from; ${later}`)))
    assertEqual()
  })
  await fc.assert(property, { numRuns: 40 })
})

test('the last round sends only the changed blocks, and skipped paths stay', async (t) => {
  const { shell, send, receive } = workplace(t)
  shell('head -c 4000000 /dev/urandom >from/big; mkdir to; echo former >from/run; echo own >to/run')
  const copy = await send(() => shell('echo new | dd of=from/big seek=999 conv=notrunc'))
  assert.ok(copy.length < 4_100_000)
  await receive(copy)
  assert.equal(shell('cmp from/big to/big && cat to/run'), 'own\n')
})

test('data that became a hole at the end of a file takes no space in the copy', async (t) => {
  const { shell, send, receive } = workplace(t)
  shell('mkdir to; yes | head -c 70001 >from/a')
  await receive(await send(() => shell('truncate -s 0 from/a; truncate -s 5000 from/a')))
  assert.equal(shell('cmp from/a to/a && stat -c %b to/a'), shell('stat -c %b from/a'))
})

for (const closes of [false, true])
  test(
    `a write through a ${closes ? 'closed' : 'lasting'} mapping arrives`,
    needs(program('python3')),
    async (t) => {
      // On a tmpfs, such a write after a read changes no time of the file.
      const { cwd, shell, send, receive } = workplace(t, '/dev/shm')
      shell('head -c 100000 /dev/zero >from/db')
      // A file of the present second is always read again.
      await setTimeout(1_100)
      const script = `import mmap; f = open('from/db', 'r+b'); m = mmap.mmap(f.fileno(), 0); m[9] = m[9] + 7; print(); input()`
      const copy = await send(async () => {
        const writer = spawn('python3', ['-uc', script], { cwd })
        t.after(() => writer.kill())
        await once(writer.stdout, 'data')
        if (closes && writer.kill()) await once(writer, 'exit')
      })
      await receive(copy)
      assert.equal(readFileSync(join(cwd, 'to/db'))[9], 7)
    }
  )

test('a file below a path of over 4,096 bytes arrives, with its second name', async (t) => {
  const { shell, send, receive } = workplace(t)
  shell(
    `cd from; echo deep >z; top=$PWD; n=$(printf %0200d 0); for i in {1..24}; do mkdir $n; cd $n; done; ln $top/z f`
  )
  await receive(await send())
  assert.equal(shell(`cat to/z; find to -type f -printf '%d %n\\n' | sort`), 'deep\n1 2\n25 2\n')
})

test('a changed byte or a missing end fails the copy', async (t) => {
  const { shell, send, receive } = workplace(t)
  shell('echo precious >from/file')
  const copy = await send()
  await assert.rejects(receive(copy.subarray(0, -4)), /the copy is incomplete/)
  copy.write('P', copy.indexOf('precious'))
  await assert.rejects(receive(copy), /the hash of the copy differs/)
})

test('a damaged copy neither crashes the receiver nor writes beside its tree', async (t) => {
  const { cwd, shell, send } = workplace(t)
  shell(
    'mkdir beside; cd from; ln -s ../beside a; mkdir b .-; echo 1 | tee b/f .-/f ..-f; ln b/f c; mkfifo d'
  )
  const copy = await send()
  const assertHarmless = (input: Buffer): void => {
    assert.equal(spawnSync(copyTreePath, ['receive', 'to'], { cwd, input }).signal, null)
    assert.deepEqual(readdirSync(join(cwd, 'beside')), [])
    assert.deepEqual(
      readdirSync(cwd).filter((name) => name !== 'to'),
      ['beside', 'from']
    )
  }
  for (const [name, forged] of Object.entries({ '\x02.-': '\x02..', '..-f': '../f', '\x01b': '\x01a' }))
    assertHarmless(Buffer.from(copy.toString('latin1').replaceAll(name, forged), 'latin1'))
  await fc.assert(
    fc.property(fc.nat(copy.length - 1), fc.nat(255), (at, byte) =>
      assertHarmless(Buffer.from(copy.with(at, byte)))
    ),
    { numRuns: 200 }
  )
})

test('`changes` sends the files since the first mark, if one has changed since the second', async (t) => {
  const { shell, start, receive } = workplace(t)
  // The times of files advance only with each tick of the kernel.
  const later = (script: string): string => shell(`sleep 0.02; ${script}`)
  const sender = (mark = 'settled') => senderOf(start('changes', 'from', 'started', mark, '/run'))
  const sent = async (from: ReturnType<typeof sender>): Promise<string> => {
    await receive(await buffer(copyTree(from, atRest)))
    return shell("find to -mindepth 1 -printf '%P\\n' | sort | xargs").trim()
  }
  shell('mkdir -p from/{etc,run,usr,var}; touch from/etc/{same,moved} from/usr/same')
  later('touch started from/var/of-start')
  later('touch settled')
  later('cd from; touch run/secret etc/gone; rm etc/gone; mkdir empty; mkfifo pipe')
  const first = sender()
  t.after(() => first.close())
  assert.equal(await hasChanges(first), false)
  later('cd from; mv etc/moved etc/new; ln -s same etc/link; touch -d 2001-01-01 old')
  assert.equal(await hasChanges(first), true)
  assert.equal(await sent(first), 'etc etc/link etc/new old var var/of-start')
  assert.equal(
    await sent(sender('missing')),
    'etc etc/link etc/new etc/same old usr usr/same var var/of-start'
  )
})
