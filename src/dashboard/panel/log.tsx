/** The live log of a machine. */
import type { VNode } from 'preact'
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { LogMessage } from '#api/pages/dashboard.ts'
import { printableLines } from '#core/base/printable.ts'
import { CodeSpans } from '../base/code-spans.tsx'
import { openSocket } from '../state/api.ts'

/** Pause before the next session, after a restart of the machine or a refusal. */
const reopenMs = 2_000
/** The log follows new lines while it is scrolled to within this distance of its end, pixels. */
const endDistance = 8

/** The sequences that set colours in a terminal. All other control characters are shown escaped. */
const colourCodes = /\p{Cc}\[[\d;:]*m/gu

interface LogProps {
  readonly violin: string
  readonly entity: string
  /** False: the log is read once. */
  readonly follow: boolean
  /** A log opens when it is first shown. It stays open while hidden, because a new one has only the last lines. */
  readonly isShown: boolean
}

interface Log {
  /** The end of the log; null: it has not arrived. */
  readonly text: string | null
  /** Why the text is outdated; empty: it is current. */
  readonly error: string
}

export function MachineLog(props: LogProps): VNode | null {
  const log = useLog(props)
  return props.isShown ? <LogText entity={props.entity} {...log} /> : null
}

function LogText({ entity, text, error }: Log & { readonly entity: string }): VNode {
  const box = useRef<HTMLPreElement>(null)
  const isAtEnd = useRef(true)
  useLayoutEffect(() => {
    if (isAtEnd.current) box.current?.scrollTo({ top: box.current.scrollHeight })
  }, [text])
  const onScroll = ({ currentTarget: shown }: { readonly currentTarget: HTMLElement }): void => {
    isAtEnd.current = shown.scrollHeight - shown.scrollTop - shown.clientHeight < endDistance
  }
  return (
    <>
      {error !== '' && (
        <p class="reason dim">
          <CodeSpans text={error} />
        </p>
      )}
      <pre ref={box} class="log" tabIndex={0} aria-label={`Log of ${entity}`} onScroll={onScroll}>
        {text === '' ? (
          <span class="dim">Nothing printed yet</span>
        ) : (
          printableLines((text ?? '').replaceAll(colourCodes, ''))
        )}
      </pre>
    </>
  )
}

function useLog({ violin, entity, follow, isShown }: LogProps): Log {
  const wasShown = useRef(false)
  wasShown.current ||= isShown
  const [text, setText] = useState<string | null>(null)
  const [error, setError] = useState('')
  useEffect(() => {
    if (!wasShown.current) return
    const closed = new AbortController()
    const { signal } = closed
    let socket: WebSocket
    const receive = ({ data }: MessageEvent<string>): void => {
      const message = JSON.parse(data) as LogMessage
      setError('error' in message ? message.error : '')
      if ('text' in message) setText(message.text)
    }
    const open = (): void => {
      if (signal.aborted) return
      socket = openSocket({ kind: 'log', violin, entity, follow })
      socket.addEventListener('message', receive, { signal })
      if (follow) socket.addEventListener('close', () => setTimeout(open, reopenMs), { signal })
    }
    open()
    return () => {
      closed.abort()
      socket.close()
    }
  }, [violin, entity, follow, wasShown.current])
  return { text, error }
}
