/** Prints Node's usual report of a test file, and sends the results to the runner as lines of JSON on descriptor 3. */
import { writeSync } from 'node:fs'
import { Readable } from 'node:stream'
import { pathToFileURL } from 'node:url'
import { spec, type TestEvent } from 'node:test/reporters'

const maxMessageLength = 400

export type ResultLine =
  | { readonly kind: 'passed' | 'ended' }
  | { readonly kind: 'failed' | 'skipped'; readonly reason: string }

// Node requires the default export. With two reporters, it would exit after the end of the first one.
export default async function* report(events: AsyncIterable<TestEvent>): AsyncGenerator<Buffer> {
  yield* Readable.from(withResults(events)).compose(new spec())
}

async function* withResults(events: AsyncIterable<TestEvent>): AsyncGenerator<TestEvent> {
  let isLoaded = false
  let hasPassed = false
  const loaded = (): void => void (isLoaded = true)
  import(pathToFileURL(process.argv[1] ?? '').href).then(loaded, loaded)
  for await (const event of events) {
    const line = resultOf(event)
    hasPassed ||= line?.kind === 'passed'
    // Node ends the process when the tests that it knows have ended. `fileNeeds` relies on that.
    if (line?.kind === 'ended' && hasPassed && !isLoaded) {
      writeSync(2, 'the file still waits after its last test; move each `await` above the first test\n')
      process.exitCode = 1
    }
    if (line !== null) writeSync(3, `${JSON.stringify(line)}\n`)
    yield event
  }
}

function resultOf({ type, data }: TestEvent): ResultLine | null {
  if (type === 'test:summary') return { kind: 'ended' }
  if (type === 'test:fail') {
    const message = data.details.error.message.replaceAll(/\s+/g, ' ').slice(0, maxMessageLength)
    return { kind: 'failed', reason: `${data.name}: ${message}` }
  }
  if (type !== 'test:pass') return null
  if (data.skip !== undefined && data.skip !== false)
    return { kind: 'skipped', reason: data.skip === true ? 'gave no reason' : data.skip }
  return data.details.type === 'suite' ? null : { kind: 'passed' }
}
