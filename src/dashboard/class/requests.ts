/** Requests of the page to `violin class serve`. */
import { useState } from 'preact/hooks'
import type { ClassAnswers } from '#api/pages/class-page.ts'
import { type Polled, usePolled } from '../state/polled.ts'
import { answerOf, NoAccessError, NoAnswerError } from '../state/api.ts'

export async function askClass<R extends keyof ClassAnswers>(
  route: R,
  student?: string
): Promise<ClassAnswers[R]> {
  try {
    return (await answerOf(`class/${route}`, { student })) as ClassAnswers[R]
  } catch (error: unknown) {
    if (error instanceof NoAnswerError)
      throw new Error('the server of the class does not answer', { cause: error })
    if (error instanceof NoAccessError) error.message = 'this link is no longer valid'
    throw error
  }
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
