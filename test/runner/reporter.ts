/** Prints Node's usual report of a test file, and sends the results to the runner as lines of JSON on descriptor 3. */
import { writeSync } from 'node:fs'
import { Readable } from 'node:stream'
import { spec, type TestEvent } from 'node:test/reporters'

export type ResultLine =
  | { readonly kind: 'passed' | 'failed' | 'ended' }
  | { readonly kind: 'skipped'; readonly reason: string }

// Node requires the default export. With two reporters, it would exit after the end of the first one.
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<Buffer> {
  yield* Readable.from(withResults(events)).compose(new spec())
}

async function* withResults(events: AsyncIterable<TestEvent>): AsyncGenerator<TestEvent> {
  for await (const event of events) {
    const line = resultOf(event)
    if (line !== null) writeSync(3, `${JSON.stringify(line)}\n`)
    yield event
  }
}

function resultOf({ type, data }: TestEvent): ResultLine | null {
  if (type === 'test:summary') return { kind: 'ended' }
  if (type === 'test:fail') return { kind: 'failed' }
  if (type !== 'test:pass') return null
  if (data.skip !== undefined && data.skip !== false)
    return { kind: 'skipped', reason: data.skip === true ? 'gave no reason' : data.skip }
  return data.details.type === 'suite' ? null : { kind: 'passed' }
}
