/** Stores the output of one start of a machine, and quotes its end in the machine's warnings and failures. */
import { EventClock } from '#core/base/event-clock.ts'
import type { WallTime } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { redactSecrets, secretsAmong } from '#core/base/secrets.ts'
import type { OutputSource } from '#core/run/machine-output.ts'
import { namesProgram } from '#core/spec/programs.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ProgramReport } from '#core/status/program.ts'
import { failedPart } from '#core/status/reasons.ts'
import type { LogRing } from './log-ring.ts'

/** Bytes that stay in memory from the end of each source. The warnings of `run:` can precede much other output. */
const keptBytes: Readonly<Record<OutputSource, number>> = { program: 4_096, script: 65_536, service: 1 }
const quotedLines = 3
const maxQuotedLength = 800
/**
 * A program that reserves more than the disk has, as etcd does, ends and leaves the disk empty. So this text at the end of its
 * output counts as a full disk, too.
 */
const lastWords = { text: 'no space left on device', bytes: 4_096, checkAfterMs: 500 } as const
const lineFeed = 10

/** All machines of a slice share it, so that their lines have one order. */
const clock = new EventClock()

export class MachineOutput {
  readonly #entity: SpecEntity
  readonly #ring: LogRing | null
  readonly #onLastWords: (arePresent: boolean) => void
  readonly #ends = new Map<OutputSource, Buffer>()
  #isCheckDue = false

  /** `ring` null: the slice stores no logs. */
  constructor(entity: SpecEntity, ring: LogRing | null, onLastWords: (arePresent: boolean) => void) {
    this.#entity = entity
    this.#ring = ring
    this.#onLastWords = onLastWords
  }

  write(source: OutputSource, bytes: Uint8Array): void {
    if (bytes.length === 0) return
    const timeUs = clock.stamp(Date.now() as WallTime)
    this.#ring?.append({ timeUs, source, continuesLine: this.#isInsideLine(source), bytes })
    const kept = keptBytes[source]
    const former = this.#ends.get(source) ?? Buffer.alloc(0)
    this.#ends.set(source, Buffer.concat([former, bytes.subarray(-kept)]).subarray(-kept))
    if (this.#isCheckDue) return
    this.#isCheckDue = true
    setTimeout(() => this.#checkLastWords(), lastWords.checkAfterMs).unref()
  }

  /** Completes unfinished lines, so that the next output does not continue them. */
  endLines(sources: Iterable<OutputSource> = this.#ends.keys()): void {
    for (const source of sources) if (this.#isInsideLine(source)) this.write(source, Buffer.of(lineFeed))
  }

  /** Returns the lines of `run:` that begin with `violin: `, and a warning if the program has failed for good. */
  warnings(program: ProgramReport | undefined): string[] {
    const ofScript = Array.from(this.#textOf('script').matchAll(/^violin: (.*)/gm), ([, text = '']) =>
      this.#redacted(text)
    )
    if (program?.state !== 'exited' || program.exitStatus === 0) return ofScript
    const title = namesProgram(this.#entity.container) ? 'its program' : 'the program of its image'
    return [this.quote(`${title} ended with status ${program.exitStatus}`, 'program'), ...ofScript]
  }

  /** Returns the reason of a failure with the last lines of what has failed. */
  explain(reason: string): string {
    const source = failedPart(reason)
    return source === null ? reason : this.quote(reason, source)
  }

  /** Returns a sentence, followed by the last lines of a source. */
  quote(sentence: string, source: OutputSource): string {
    const lines = this.#redacted(this.#textOf(source)).trim().split(/\r?\n/).slice(-quotedLines)
    const quoted = printable(lines.join(' | ')).slice(-maxQuotedLength)
    return quoted === '' ? sentence : `${sentence}: ${quoted}`
  }

  /** Unlike the log, warnings and failures reach hosts without the right to enter the machine. */
  #redacted(text: string): string {
    return redactSecrets(text, secretsAmong(Object.entries(this.#entity.env)))
  }

  #isInsideLine(source: OutputSource): boolean {
    return (this.#ends.get(source)?.at(-1) ?? lineFeed) !== lineFeed
  }

  #textOf(source: OutputSource): string {
    return this.#ends.get(source)?.toString() ?? ''
  }

  #checkLastWords(): void {
    this.#isCheckDue = false
    const texts = Array.from(this.#ends.values(), (end) => end.subarray(-lastWords.bytes).toString('latin1'))
    this.#onLastWords(texts.some((text) => text.toLowerCase().includes(lastWords.text)))
  }
}
