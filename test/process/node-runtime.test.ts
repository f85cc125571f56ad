import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeArguments, ownLibraries } from '#process/node-runtime.ts'

test("a jail gets the libraries of Node that are not in the loader's own folders", () => {
  const own = [
    '/opt/conda/bin/../lib/libnode.so.147',
    '/usr/local/lib/libuv.so.1',
    '/usr/lib/node24/libicu.so.78.1'
  ]
  const others = [
    'linux-vdso.so.1',
    '/lib/x86_64-linux-gnu/libc.so.6',
    '/usr/lib64/libm.so.6',
    '/lib/ld-linux-aarch64.so.1',
    '/opt/violin/node_modules/koffi/koffi.node',
    '/opt/violin/dist/read-frames-x64.so'
  ]
  assert.deepEqual(ownLibraries([...own, ...others]), own)
})

test('the start of a slice does not wait for the threads of the daemon', (context) => {
  const report = context.mock.method(process.report, 'getReport')
  assert.ok(nodeArguments().includes(process.execPath))
  assert.equal(report.mock.callCount(), 0)
})
