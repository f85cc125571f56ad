import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SyncUndoStack, UndoStack } from '../../tools/older-node.ts'

/** Returns what is disposed, in order. */
async function play(stack: AsyncDisposableStack): Promise<readonly string[]> {
  const seen: string[] = []
  stack.defer(() => void seen.push('first'))
  const second = stack.adopt('second', async (value) => void seen.push(value))
  assert.equal(second, 'second')
  stack.use({ [Symbol.dispose]: () => void seen.push('third') })
  const moved = stack.move()
  assert.ok(stack.disposed && !moved.disposed)
  assert.throws(() => stack.defer(() => undefined), ReferenceError)
  moved.defer(() => {
    seen.push('fourth')
    throw new Error('fourth failed')
  })
  await stack[Symbol.asyncDispose]()
  assert.deepEqual(seen, [])
  await assert.rejects(moved.disposeAsync(), /fourth failed/)
  return seen
}

test('disposes in the order of AsyncDisposableStack', async () => {
  const expected = await play(new AsyncDisposableStack())
  assert.deepEqual(expected, ['fourth', 'third', 'second', 'first'])
  assert.deepEqual(await play(new UndoStack()), expected)
})

test('disposes in the order of DisposableStack, also after an error', () => {
  const stacks: DisposableStack[] = [new DisposableStack(), new SyncUndoStack()]
  for (const stack of stacks) {
    const seen: string[] = []
    stack.adopt('first', (value) => void seen.push(value))
    stack.use({ [Symbol.dispose]: () => void seen.push('second') })
    stack.defer(() => assert.fail('third failed'))
    const moved = stack.move()
    stack.dispose()
    assert.equal(seen.length, 0)
    assert.throws(() => moved.dispose(), /third failed/)
    assert.deepEqual(seen, ['second', 'first'])
  }
})
