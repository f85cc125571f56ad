/** Every call of the library rejects the arguments that it would ignore. */
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { after, it } from 'node:test'
import * as library from '#library/index.ts'
import { startBench } from '../cli/violin.ts'

const bench = await startBench()
after(() => bench[Symbol.asyncDispose]())
const host = await library.connect({ dir: bench.dir })
const net = host.violin('net')

/** Calls a method as a program without types does. */
async function call(object: object, name: string, ...args: unknown[]): Promise<unknown> {
  return Reflect.apply(Reflect.get(object, name) as () => unknown, object, args)
}

/** Returns the names of an object's own methods and of those of its class. */
function methodsOf(object: object): string[] {
  const prototype = Object.getPrototypeOf(object) as object | null
  const inherited =
    prototype === null || prototype === Object.prototype ? [] : Object.getOwnPropertyNames(prototype)
  return [...Object.keys(object), ...inherited].filter(
    (name) => name !== 'constructor' && typeof Reflect.get(object, name) === 'function'
  )
}

it('every function and method rejects extra arguments before it asks the daemon', async () => {
  await using child = await net.spawn('a', ['cat'])
  const { Client: _client, Violin: _violin, ViolinError: _error, ...functions } = library
  const count = bench.service.requests.length
  for (const object of [functions, host, host.api, net, child]) {
    const names = methodsOf(object)
    assert.ok(names.length > 0)
    for (const name of names)
      await assert.rejects(call(object, name, ...Array.from({ length: 9 }, () => 'a')), {
        code: 'usage',
        message: new RegExp(`^${name}\\(\\) got 9 arguments, but takes \\d$`)
      })
  }
  assert.equal(bench.service.requests.length, count)
})

it('a call names its mistake, and the nearest known option', async () => {
  const cases: [object, string, unknown[], RegExp][] = [
    [
      net,
      'partition',
      ['a', 'b', { oneway: true }],
      /^partition\(\) has no option "oneway"; did you mean `oneWay`\?$/
    ],
    [
      net,
      'partition',
      [['a'], ['b'], ['c']],
      /^argument 3 of partition\(\) is not an object with options; write /
    ],
    [
      net,
      'partition',
      ['a', 'b', { oneWay: 'yes' }],
      /has the type string; pass a value of the type boolean$/
    ],
    [
      net,
      'delay',
      ['a', 'b', '1ms', { queue: 80 }],
      /"queue"; use one of oneWay, port, jitter, loss, rate, seed, for, timeoutMs$/
    ],
    [net, 'resume', ['a', 'b'], /^resume\(\) got 2 arguments, but takes 1; write resume\(entity\)$/],
    [net, 'exec', ['a', 'true', { timeout: 5 }], /did you mean `timeoutMs`\?$/],
    [net, 'setLink', ['a', { dealy: '1ms' }], /did you mean `delay`\?$/],
    [host, 'plan', [{ yaml: 'name: x', folder: '/' }], /has no option "folder"; use one of yaml, file$/],
    [host.api, 'show', [{ nmae: 'net' }], /^show has no field "nmae"; did you mean `name`\?/],
    [library, 'connect', [bench.dir], /^argument 1 of connect\(\) is not an object/],
    [library, 'temporaryHost', [{ setting: {} }], /did you mean `settings`\?$/]
  ]
  for (const [object, name, args, expected] of cases)
    await assert.rejects(call(object, name, ...args), (error: library.ViolinError) => {
      assert.match(`${error.message}; ${error.remedy}`, expected)
      return error.code === 'usage'
    })
})

it('a method that returns a promise rejects it, and accepts undefined for an absent argument', async () => {
  await assert.rejects(net.wait({ timeout: 1 } as object), { code: 'usage' })
  await call(net, 'wait', { timeoutMs: undefined }, undefined)
})

it('a program that does not catch such an error prints it on one screen', () => {
  const program = "import { connect } from 'violin'; await connect({ dri: '.' })"
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', program], {
    cwd: import.meta.dirname,
    encoding: 'utf8'
  })
  assert.match(stderr, /did you mean `dir`/)
  assert.ok(stderr.length < 2_000, `${stderr.length} characters`)
})
