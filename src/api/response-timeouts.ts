/**
 * Detects a daemon that is suspended or hangs: it accepts a request but never answers. While a request is pending,
 * the client sends it a cheap probe from time to time. If the probes fail too, the user is notified, and the request
 * fails in the end. A request that merely takes long continues, and so does one to a daemon that is busy or gets too little
 * processor time.
 */
import { type ClientRequest, request as httpRequest } from 'node:http'
import { ViolinError } from '#core/base/errors.ts'
import { listeningProcess } from '#process/socket-owner.ts'
import { type StallTimer, stallTimer } from '#process/stall.ts'
import { encodeBody } from './methods.ts'

export interface ResponseTimeouts {
  /** Time without an answer before the first probe. */
  readonly quietMs: number
  /** Timeout of a probe; generous, because the machine may be under load. */
  readonly probeMs: number
  /** Time since the daemon's last answer after which the request fails, unless the daemon makes progress. */
  readonly giveUpMs: number
  /** Pause between two probes. */
  readonly retryMs: number
}

export const defaultTimeouts: ResponseTimeouts = {
  quietMs: 3_000,
  probeMs: 2_000,
  giveUpMs: 25_000,
  retryMs: 1_000
}

/** The first use of `performance` would load nine modules of Node in every command. */
const nowMs = (): number => process.uptime() * 1_000

/** Probes the daemon until a request is answered or fails; calls `onSilent` once if the daemon does not answer. */
export function watchResponse(
  path: string,
  pending: ClientRequest,
  { quietMs, probeMs, giveUpMs, retryMs }: ResponseTimeouts,
  onSilent: (text: string) => void,
  restartCommand: () => string
): void {
  let lastAnswerAt = nowMs()
  let wasReported = false
  let probe: ClientRequest | null = null
  let timer = setTimeout(sendProbe, quietMs)
  let giveUp: StallTimer | null = null
  let daemonPid: number | undefined

  function sendProbe(): void {
    const body = encodeBody({})
    const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
    probe = httpRequest({ agent: false, socketPath: path, path: '/about', method: 'POST', headers })
    probe.once('response', (response) => {
      response.resume()
      lastAnswerAt = nowMs()
      giveUp?.cancel()
      giveUp = null
      clearTimeout(timer)
      timer = setTimeout(sendProbe, retryMs)
    })
    // If the daemon has stopped, the request itself fails as well and reports the error.
    probe.once('error', () => undefined)
    probe.end(body)
    timer = setTimeout(handleProbeTimeout, probeMs)
  }

  function handleProbeTimeout(): void {
    probe?.destroy()
    if (!wasReported) {
      onSilent('the daemon does not answer: it is suspended or overloaded; still waiting')
      daemonPid = listeningProcess(path)
    }
    wasReported = true
    const remainingMs = Math.max(retryMs, giveUpMs - (nowMs() - lastAnswerAt))
    giveUp ??= stallTimer(remainingMs, () => [daemonPid], fail)
    timer = setTimeout(sendProbe, retryMs)
  }

  function fail(): void {
    const seconds = Math.round((nowMs() - lastAnswerAt) / 1_000)
    pending.destroy(
      new ViolinError(
        'not-running',
        `the daemon has not answered for ${seconds} s (${path})`,
        `check with ps whether it is suspended, then restart it: ${restartCommand()}`
      )
    )
  }

  const finish = (): void => {
    clearTimeout(timer)
    giveUp?.cancel()
    probe?.destroy()
  }
  for (const event of ['response', 'upgrade', 'close'] as const) pending.once(event, finish)
}
