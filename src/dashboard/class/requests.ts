/** Requests of the page to `violin class serve`. */
import { useEffect, useState } from 'preact/hooks'
import type { ClassAnswers, ClassRequest } from '#api/pages/class-page.ts'
import { type Polled, usePolled } from '../state/polled.ts'
import { answerOf, NoAccessError, NoAnswerError } from '../state/api.ts'

/** Time after which a page stops waiting for an answer that needs no work in a machine. */
const answerTimeoutMs = 10_000

/** The request may have arrived or not. */
export class LostAnswerError extends Error {
  override readonly message = 'the server of the class does not answer'
}

export async function askClass<R extends keyof ClassAnswers>(
  route: R,
  student?: string,
  more: ClassRequest = {}
): Promise<ClassAnswers[R]> {
  try {
    return (await answerOf(`class/${route}`, { student, ...more })) as ClassAnswers[R]
  } catch (error: unknown) {
    // A body that ends early, or the error page of a proxy, is no JSON.
    if (error instanceof NoAnswerError || error instanceof TypeError || error instanceof SyntaxError)
      throw new LostAnswerError()
    if (error instanceof NoAccessError) error.message = 'this link is no longer valid'
    throw error
  }
}

/** Rejects a late answer, because a connection to a host that is off can stay open for minutes. */
export function inTime<T>(answer: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new LostAnswerError()), answerTimeoutMs)
    void answer.then(resolve, reject).finally(() => clearTimeout(timer))
  })
}

/** Returns the text for a failed request, such as `The reset failed: …`. */
export function failureText(subject: string, error: unknown): string {
  const { message } = error as Error
  return `${subject} ${error instanceof LostAnswerError ? 'is not confirmed' : 'failed'}: ${message}`
}

/** Sends a request once, when its component appears. */
export function useOneAnswer<T>(request: () => Promise<T>): Omit<Polled<T>, 'refresh'> {
  const [answer, setAnswer] = useState<Omit<Polled<T>, 'refresh'>>({ value: null, problem: '' })
  useEffect(() => {
    request().then(
      (value) => setAnswer({ value, problem: '' }),
      (error: unknown) => setAnswer({ value: null, problem: (error as Error).message })
    )
  }, [])
  return answer
}

export interface ClassAnswer<T> extends Polled<T> {
  readonly hasAccess: boolean
  /** When `value` arrived, ISO 8601. */
  readonly answeredAt: string
}

/** Keeps an answer current, and notices the end of the link. */
export function useClassAnswer<T>(request: () => Promise<T>, everyMs: number): ClassAnswer<T> {
  const [hasAccess, setAccess] = useState(true)
  const { value, problem, refresh } = usePolled(async () => {
    try {
      return { answer: await inTime(request()), at: new Date().toISOString() }
    } catch (error: unknown) {
      if (error instanceof NoAccessError) setAccess(false)
      throw error
    }
  }, everyMs)
  return { value: value?.answer ?? null, answeredAt: value?.at ?? '', problem, refresh, hasAccess }
}
