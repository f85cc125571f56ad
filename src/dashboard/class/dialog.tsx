/** A question before an action. Closing it returns the focus to the button that opened it. */
import type { ComponentChildren, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { CodeSpans } from '../base/code-spans.tsx'
import { failureText } from './requests.ts'

export interface Choice {
  readonly label: string
  /** The dialog closes when the action has succeeded. */
  readonly act: () => unknown
}

interface DialogProps {
  readonly title: string
  /** The action in a message, such as `The reset`. */
  readonly subject: string
  /** The last one is the main choice. */
  readonly choices: readonly Choice[]
  /** The user has yet to see the consequences. */
  readonly isLoading?: boolean
  readonly closed: () => void
  readonly children: ComponentChildren
}

const doubleClickMs = 500

/** The second click of a double click would reach the button below a dialog that the first has closed. */
function ignoreSecondClick(): void {
  const ignore = (event: MouseEvent): void => (event.detail > 1 ? event.stopPropagation() : undefined)
  addEventListener('click', ignore, { capture: true, signal: AbortSignal.timeout(doubleClickMs) })
}

export function Dialog({ title, subject, choices, isLoading = false, closed, children }: DialogProps): VNode {
  const dialog = useRef<HTMLDialogElement>(null)
  const [{ isSent, failure }, setRequest] = useState({ isSent: false, failure: '' })
  useLayoutEffect(() => dialog.current?.showModal(), [])
  const close = (): void => {
    dialog.current?.close()
    ignoreSecondClick()
  }
  const choose = async ({ act }: Choice): Promise<void> => {
    if (isLoading || isSent) return
    setRequest({ isSent: true, failure: '' })
    try {
      await act()
      close()
    } catch (error: unknown) {
      setRequest({ isSent: false, failure: failureText(subject, error) })
    }
  }
  return (
    <dialog ref={dialog} class="question" aria-labelledby="question-title" onClose={closed}>
      <h2 id="question-title">{title}</h2>
      {children}
      <p class={isSent ? 'starting' : 'broken'} role="alert">
        <CodeSpans text={isSent ? `${subject} is in progress…` : failure} />
      </p>
      <div class="actions">
        <button autofocus onClick={close}>
          {isSent ? 'Close' : 'Cancel'}
        </button>
        {choices.map((choice) => (
          <button
            key={choice.label}
            class={choice === choices.at(-1) ? 'main' : ''}
            aria-disabled={isLoading || isSent}
            // The second click of a double click can land on a dialog that the first has opened.
            onClick={({ detail }) => void (detail <= 1 && choose(choice))}
          >
            {choice.label}
          </button>
        ))}
      </div>
    </dialog>
  )
}
