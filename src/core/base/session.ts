/**
 * The byte protocol of one `exec`, `console` or `capture` session, the same from the command line to the entity: API
 * socket, libp2p stream and slice socket carry these frames unchanged, so hosts in between only forward them.
 *
 *     type u8 │ length u24 big-endian │ payload
 */
import { readError, ViolinError } from './errors.ts'

export const sessionFrameType = {
  /** A {@link ClientSessionRequest} in JSON; first frame, from the caller. */
  open: 0,
  stdin: 1,
  /** Empty payload: the caller's standard input ended. */
  stdinEnd: 2,
  stdout: 3,
  stderr: 4,
  /** u16 rows, u16 columns. */
  resize: 5,
  /** i32 exit status; last frame, from the entity. */
  exit: 6,
  /** JSON ErrorData; last frame: the session failed to start. Exit status 125. */
  failed: 7
} as const

/** Longest payload of one frame, bytes. */
export const maxSessionPayload = 65_536

export interface SessionTarget {
  /** A VIOLIN's name, id or name@owner. */
  readonly violin: string
  readonly entity: string
  /** Id of the host on which it must run; absent: the one that runs the entity, after a move has ended. */
  readonly host?: string
}

export interface SessionCommand {
  /** Program and arguments; empty: the entity's console shell. */
  readonly argv: readonly string[]
  /** Starts a terminal of this size, which combines stdout and stderr. */
  readonly terminal?: { readonly rows: number; readonly columns: number }
}

/** A request to start a program or a console in an entity. */
export interface SessionRequest extends SessionTarget, SessionCommand {
  /** The id of a freeze. The program runs during that freeze, and cannot start after it. */
  readonly freezeId?: string
  /** `USER` or `USER:GROUP`, for a program that gets the limits and capabilities of the machine's own one. Absent: plain root. */
  readonly user?: string
  /** In a service, the program runs as the service's own one does, unless `user` is set. */
  readonly asService?: true
}

/**
 * A request to keep the programs of a machine still while a lab's folder is mirrored. The standard output is the id of the
 * freeze. The freeze ends with the session.
 */
export interface FreezeRequest extends SessionTarget {
  /** `programs` freezes a running machine. `start` holds a machine that waits for its mirror. */
  readonly freeze: 'programs' | 'start'
}

/** A freeze also ends after this time without input, as when its command is suspended. */
export const freezeLeaseMs = 60_000

/**
 * A request to capture on one host: the frames of a vNIC in both directions, or all that enter a vLAN there. Standard
 * output carries pcapng blocks (frame/pcapng.ts) without the section header. Each session frame contains only complete
 * blocks. The end of standard input ends the capture.
 */
export interface CaptureRequest {
  /** A VIOLIN's name, id or name@owner. */
  readonly violin: string
  /** Id of the host. */
  readonly host: string
  readonly capture: CaptureTarget
}

/** A request of a daemon to watch one host for the frames of a probe (slice/forwarder-client/probe-watches.ts). */
export interface ProbeWatchRequest {
  readonly violin: string
  /** The byte that fills the payload of the probe, or `tcp` for SYNs. */
  readonly probeMark: number | 'tcp'
}

/** A request of a daemon for a copy of a machine without `keep:` (slice/copies/archive.ts). */
export interface CopyRequest {
  readonly violin: string
  readonly copyOf: string
  /** The host to which it moves. The machine then stays frozen after the copy. */
  readonly movesTo?: string
  /** The largest overlay of a disk image that this host accepts. */
  readonly diskRoomMiB?: number
  /** This host copies the machine's bind store, too. Otherwise the copy includes the binds. */
  readonly hasBindStore?: true
}

/**
 * A request of a daemon to pause machines while it copies their kept files. The session prints a line when they are paused,
 * and the first input resumes them. It succeeds only if they stayed paused until then, for at most {@link freezeLeaseMs}.
 */
export interface PauseRequest {
  readonly violin: string
  readonly pauseOf: readonly string[]
}

/** A request of a daemon for the logs that another one stores (daemon/violins/log-stream.ts). */
export interface LogsRequest {
  readonly violin: string
  readonly logs: {
    /** Absent: all machines. */
    readonly machine?: string
    /** Lines from the end of each machine's log; absent: all. */
    readonly tail?: number
    /** Omits the lines up to this time, µs since 1970. */
    readonly afterUs?: number
    readonly follow: boolean
  }
}

/** The sessions that the local API opens. */
export type ClientSessionRequest = SessionRequest | FreezeRequest | CaptureRequest

/** A vLAN, or one vNIC. */
export type CaptureTarget = { readonly lan: string } | { readonly entity: string; readonly nic: string }

/** A decoded frame; `payload` is a view into the decoder's buffer and is valid until the next push. */
export interface SessionFrame {
  readonly type: number
  readonly payload: Uint8Array
}

/** Encodes one frame. Throws RangeError above {@link maxSessionPayload}. */
export function encodeSessionFrame(type: number, payload: Uint8Array): Uint8Array {
  if (payload.length > maxSessionPayload) throw new RangeError(`session frame of ${payload.length} bytes`)
  const frame = new Uint8Array(4 + payload.length)
  frame[0] = type
  frame[1] = payload.length >>> 16
  frame[2] = (payload.length >>> 8) & 0xff
  frame[3] = payload.length & 0xff
  frame.set(payload, 4)
  return frame
}

/** Splits a byte stream into session frames. `push` throws for a frame of unknown type or excessive length. */
export class SessionDecoder {
  #rest: Uint8Array = new Uint8Array(0)

  push(chunk: Uint8Array): SessionFrame[] {
    const bytes = new Uint8Array(this.#rest.length + chunk.length)
    bytes.set(this.#rest)
    bytes.set(chunk, this.#rest.length)
    const frames: SessionFrame[] = []
    let at = 0
    while (bytes.length - at >= 4) {
      const type = bytes[at] as number
      const length =
        ((bytes[at + 1] as number) << 16) | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number)
      if (type > sessionFrameType.failed) throw new RangeError(`session frame of unknown type ${type}`)
      if (length > maxSessionPayload) throw new RangeError(`session frame of ${length} bytes`)
      if (bytes.length - at - 4 < length) break
      frames.push({ type, payload: bytes.subarray(at + 4, at + 4 + length) })
      at += 4 + length
    }
    this.#rest = bytes.subarray(at)
    return frames
  }
}

/** Returns the frames of a stream, and closes it afterwards. Throws the error of a `failed` frame, and those of the stream. */
export async function* sessionFrames(
  stream: AsyncIterable<Uint8Array>,
  errorOf: (payload: Uint8Array) => Error = sentError
): AsyncGenerator<SessionFrame> {
  const decoder = new SessionDecoder()
  for await (const chunk of stream)
    for (const frame of decoder.push(chunk)) {
      if (frame.type === sessionFrameType.failed) throw errorOf(frame.payload)
      yield frame
    }
}

/** Returns the exit status; null: the stream ended without one. Throws as {@link sessionFrames}. */
export async function readSession(
  stream: AsyncIterable<Uint8Array>,
  onOutput: (frame: SessionFrame) => void | Promise<void> = () => undefined
): Promise<number | null> {
  for await (const frame of sessionFrames(stream)) {
    const { buffer, byteOffset, length } = frame.payload
    if (frame.type === sessionFrameType.exit)
      return length === 4 ? new DataView(buffer, byteOffset).getInt32(0) : null
    await onOutput(frame)
  }
  return null
}

/** The core has no platform types. */
declare const TextDecoder: new () => { decode(bytes: Uint8Array): string }

function sentError(payload: Uint8Array): ViolinError {
  return (
    readError(new TextDecoder().decode(payload)) ??
    new ViolinError('nobody-reachable', 'the session failed', 'try again')
  )
}
