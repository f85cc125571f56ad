/** Sends a hand-in, asks before a doubtful one, and reports whether it is stored. */
import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import type { CopyView } from '#api/pages/class-page.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { Dialog } from './dialog.tsx'
import { describeFailure, formatMoment, outdatedTexts } from './parts.tsx'
import { askClass, inTime, LostAnswerError } from './requests.ts'

/** Clicks within this time are one request. */
const doubleClickMs = 1_000
const resendEveryMs = 1_000
/** A later request could hand in work that the student does not mean. */
const resendForMs = 20_000

/** `askedMs`: when the page requested this state, by `performance.now()`. */
export type AskedCopy = CopyView & { readonly askedMs: number }

/** The last request of this window. `endedMs`: when it was answered or given up. */
type Request = { readonly id: string } & (
  | { readonly state: 'sent' | 'resent' }
  | { readonly state: 'accepted' | 'lost'; readonly endedMs: number }
  | { readonly state: 'refused'; readonly cause: string }
)

export interface HandingIn {
  readonly request: Request | null
  readonly send: () => void
}

export function useHandIn(student: string, refresh: () => Promise<void>): HandingIn {
  const [request, setRequest] = useState<Request | null>(null)
  const clickedMs = useRef(-Infinity)
  const send = (): void => {
    if (performance.now() - clickedMs.current < doubleClickMs) return
    clickedMs.current = performance.now()
    const id = crypto.randomUUID()
    const report = (next: Request): void => setRequest((last) => (last?.id === id ? next : last))
    setRequest({ id, state: 'sent' })
    void deliver(student, id, report).then(report).then(refresh)
  }
  return { request, send }
}

async function deliver(student: string, id: string, report: (request: Request) => void): Promise<Request> {
  const deadlineMs = Date.now() + resendForMs
  for (;;) {
    try {
      await inTime(askClass('handIn', student, { requestId: id }))
      return { id, state: 'accepted', endedMs: performance.now() }
    } catch (error: unknown) {
      if (!(error instanceof LostAnswerError))
        return { id, state: 'refused', cause: (error as Error).message }
    }
    report({ id, state: 'resent' })
    await new Promise((resolve) => setTimeout(resolve, resendEveryMs))
    if (Date.now() > deadlineMs) return { id, state: 'lost', endedMs: performance.now() }
  }
}

interface Status {
  readonly state: 'pending' | 'failed'
  readonly text: string
}

/** Returns the state of a hand-in that is not stored; null: there is none. */
function statusOf({ run, handIns, askedMs }: AskedCopy, last: Request | null): Status | null {
  const request = handIns.some(({ requestId }) => requestId === last?.id) ? null : last
  const pending = { state: 'pending', text: 'Handing in… Change nothing until it is stored.' } as const
  const failed = (cause: string): Status => ({ state: 'failed', text: `The hand-in failed: ${cause}` })
  if (request?.state === 'refused') return failed(request.cause)
  const isAnswered = request !== null && 'endedMs' in request && askedMs >= request.endedMs
  if (request?.state === 'resent' || (request?.state === 'lost' && !isAnswered))
    return {
      state: 'pending',
      text: 'The hand-in is not confirmed yet: the server of the class does not answer'
    }
  if (run.isHandingIn || (request !== null && !isAnswered)) return pending
  if (run.handInFailure !== null)
    return { state: 'failed', text: describeFailure('The hand-in', run.handInFailure) }
  if (request === null) return null
  return failed(
    request.state === 'lost' ? 'it did not reach the server' : 'the server ended before it was stored'
  )
}

/** Shows the last stored hand-in, which still counts while a later one is in progress or has failed. */
export function HandInStatus({
  copy,
  request
}: {
  readonly copy: AskedCopy
  readonly request: Request | null
}): VNode {
  const status = statusOf(copy, request)
  const last = copy.handIns.at(-1)
  return (
    <div role="status">
      {status !== null && (
        <p class="hand-in" data-state={status.state}>
          <CodeSpans text={status.text} />
        </p>
      )}
      {last === undefined && status === null && <p class="hand-in">No hand-in yet</p>}
      {last !== undefined && (
        <p class="hand-in" data-state={status === null ? 'stored' : 'earlier'}>
          {status === null ? 'Handed in' : 'Your last stored hand-in was'} at {formatMoment(last.at)} with{' '}
          {last.points} of {last.maxPoints} points, version{'\u00a0'}
          {last.version}
        </p>
      )}
    </div>
  )
}

interface QuestionProps {
  readonly copy: CopyView
  readonly check: () => void
  readonly send: () => void
  readonly closed: () => void
}

export function HandInQuestion({ copy, check, send, closed }: QuestionProps): VNode {
  // The question must not change while the student reads it.
  const [{ doubt, run, handIns }] = useState(copy)
  const last = handIns.at(-1)
  const choices = [
    { label: 'Run checks', act: check },
    { label: 'Hand in anyway', act: send }
  ]
  return (
    <Dialog title="Hand in now?" subject="The hand-in" choices={choices} closed={closed}>
      <p>
        {doubt === 'worse' &&
          `The last checks gave only ${run.last?.points} of ${run.last?.maxPoints} points.`}
        {doubt === 'old' &&
          run.last !== null &&
          `The last checks are from ${formatMoment(run.last.at)}, and may be outdated.`}
        {(doubt === 'update' || doubt === 'restart') &&
          `The last checks are outdated: ${outdatedTexts[doubt]}.`}
      </p>
      {last !== undefined && (
        <p>
          Your hand-in of {formatMoment(last.at)} has{' '}
          <b>
            {last.points} of {last.maxPoints} points
          </b>
          . If your teacher counts the last hand-in, the new one replaces these points.
        </p>
      )}
    </Dialog>
  )
}
