/** Requests of the page to `violin class serve`. */
import { useEffect, useState } from 'preact/hooks'
import type { ClassAnswers, ClassRequest } from '#api/pages/class-page.ts'
import { type Polled, usePolled } from '../state/polled.ts'
import { answerOf, NoAccessError, NoAnswerError } from '../state/api.ts'

export async function askClass<R extends keyof ClassAnswers>(
  route: R,
  student?: string,
  more: ClassRequest = {}
): Promise<ClassAnswers[R]> {
  try {
    return (await answerOf(`class/${route}`, { student, ...more })) as ClassAnswers[R]
  } catch (error: unknown) {
    if (error instanceof NoAnswerError)
      throw new Error('the server of the class does not answer', { cause: error })
    if (error instanceof NoAccessError) error.message = 'this link is no longer valid'
    throw error
  }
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

/** Keeps an answer current, and notices the end of the link. */
export function useClassAnswer<T>(
  request: () => Promise<T>,
  everyMs: number
): Polled<T> & { readonly hasAccess: boolean } {
  const [hasAccess, setAccess] = useState(true)
  const polled = usePolled(
    () =>
      request().catch((error: unknown) => {
        if (error instanceof NoAccessError) setAccess(false)
        throw error
      }),
    everyMs
  )
  return { ...polled, hasAccess }
}
