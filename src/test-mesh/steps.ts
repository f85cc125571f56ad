/** Runs and reports the steps of a demonstration, with their time or their error. */
import { emphasis, line, lines, paragraph, type Styled, styled } from '#terminal/print.ts'
import { ProgressLine } from '#terminal/progress-line.ts'

const indent = '      '

export interface Step {
  readonly name: string
  readonly ok: boolean
  readonly ms: number
}

/** Ends the demonstration after a step has failed. The error of the step is already printed. */
export class StepFailedError extends Error {}

export class Steps {
  readonly done: Step[] = []
  readonly skipped: { readonly name: string; readonly reason: string }[] = []
  readonly #out: NodeJS.WriteStream
  readonly #started = performance.now()
  #stopped = false
  /** The progress line of the current step. */
  #progress: ProgressLine | null = null

  constructor(out: NodeJS.WriteStream) {
    this.#out = out
  }

  get ok(): boolean {
    return this.done.every(({ ok }) => ok)
  }

  get elapsedMs(): number {
    return performance.now() - this.#started
  }

  /** Runs one step. `work` may return lines to print below it. Throws StepFailedError. */
  async step(name: string, work: () => Promise<string | void>): Promise<void> {
    const started = performance.now()
    if (this.#stopped) throw new StepFailedError(name)
    this.#progress = new ProgressLine(name)
    try {
      const result = await work()
      this.#finish(name, true, performance.now() - started, result ?? '')
    } catch (error: unknown) {
      this.#finish(
        name,
        false,
        performance.now() - started,
        error instanceof Error ? error.message : String(error)
      )
      throw new StepFailedError(name, { cause: error })
    }
  }

  /** As {@link step}, but only names the step if there is a reason why this computer cannot play it. */
  async stepUnless(reason: string | null, name: string, work: () => Promise<string | void>): Promise<void> {
    if (reason === null) return this.step(name, work)
    if (this.#stopped) return
    this.skipped.push({ name, reason })
    this.#print(line(emphasis('yellow', '–', this.#out), ` skipped: ${name}`))
    this.#print(styled(indent), paragraph(reason, this.#out, indent.length))
  }

  /** Prints a warning between steps. */
  warn(text: string): void {
    this.#print(paragraph(`warning: ${text}`, this.#out))
  }

  /** Prints lines below the last step. */
  show(text: string): void {
    this.#print(lines(text.trimEnd().replaceAll(/^/gm, indent)), line())
  }

  /** Prints a line. */
  print(text: string): void {
    this.#print(lines(text), line())
  }

  /** Prints the reason for an early end, and ignores the result of the current step. */
  abort(text: string): void {
    this.#progress?.[Symbol.dispose]()
    this.print(text)
    this.#stopped = true
  }

  #finish(name: string, ok: boolean, ms: number, details: string): void {
    if (this.#stopped) return
    this.done.push({ name, ok, ms: Math.round(ms) })
    this.#progress?.[Symbol.dispose]()
    const mark = emphasis(ok ? 'green' : 'red', ok ? '✔' : '✖', this.#out)
    this.#print(line(mark, ` ${name} `, emphasis('dim', `(${(ms / 1000).toFixed(1)} s)`, this.#out)))
    if (details !== '') this.show(details)
  }

  #print(...text: readonly Styled[]): void {
    this.#out.write(styled(...text).text)
  }
}
