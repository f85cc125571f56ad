/**
 * Copies the files that a virtual machine without `keep:` has in its memory: the root of `tiny`, or the upper layer of
 * another image (src/guest/root). copy-tree runs in the guest for that.
 */
import { duplexPair, type Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { encodeSessionFrame, sessionFrames, sessionFrameType } from '#core/base/session.ts'
import { changesArguments } from '#core/files/copies.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { toolsOf } from '#images/layout.ts'
import { nextChunk, type TreeSender } from '#process/copy/rounds.ts'
import { stallTimer } from '#process/stall.ts'
import { foreignCopyPath } from '../install-script.ts'
import type { IncomingCopy, Layer, SaveChanges } from '../contract.ts'
import { programScriptPath } from '../program-script.ts'
import { pauseScript, resumeScript } from './pause.ts'
import type { Sessions } from './sessions.ts'

type Image = SpecEntity['image']

const program = '/lib/violin/copy-tree'
const maxProblemLength = 200
/** A guest answers within this time, unless its host is busy. It hangs if it is then idle for the same time. */
const answerMs = 1_500

/** Returns the paths that each start creates again. */
function skipped({ hash }: Image): string {
  const own = hash === null ? '/bin/busybox /lib/violin /lib/modules' : '/usr/lib/violin'
  return `/run /violin /dev /proc /sys ${own}`
}

/** `run` runs a script in the guest's agent. */
export function guestLayer(image: Image, sessions: Sessions, run: (script: string) => Promise<void>): Layer {
  return {
    send: () => startSender(sendCommand(image, 'send'), sessions),
    run,
    async freeze() {
      // A program that starts later would not be frozen.
      await sessions.allStarted()
      sessions.setPaused(true)
      await run(pauseScript)
    },
    async thaw() {
      await run(resumeScript)
      sessions.setPaused(false)
    }
  }
}

/** A guest that is about to end, and its process on the host. */
interface EndingGuest {
  readonly entity: MachineSpec
  readonly layer: Layer
  readonly sessions: Sessions
  readonly pid: number | undefined
  readonly isFrozen: boolean
}

/** Stops the program of a guest, which may write its last files then, and returns the changes. */
export function guestChanges({
  entity,
  layer,
  sessions,
  pid,
  isFrozen
}: EndingGuest): Parameters<SaveChanges>[0] {
  const tools = toolsOf(entity)
  const script = programScriptPath(entity)
  // Without its script, the halt does not wait for the program again.
  const stopProgram = `[ ! -e ${script} ] || { ${tools}/sh ${script} stop; ${tools}/rm ${script}; } >/dev/null 2>&1`
  const argv = [
    `${tools}/sh`,
    '-c',
    `echo; ${isFrozen ? ':' : stopProgram}; exec "$@"`,
    'sh',
    ...sendCommand(entity.image, 'changes', changesArguments(entity))
  ]
  return {
    send: () => whenAnswering(startSender(argv, sessions), pid),
    freeze: async () => (isFrozen ? undefined : layer.freeze()),
    thaw: async () => (isFrozen ? undefined : layer.thaw())
  }
}

/** Awaits the first output of a sender. Throws ViolinError. */
async function whenAnswering(sender: TreeSender, pid: number | undefined): Promise<TreeSender> {
  const silence = Promise.withResolvers<never>()
  const giveUp = (): void =>
    silence.reject(new ViolinError('timeout', 'the machine did not answer', 'restart it'))
  using timers = new DisposableStack()
  // The watch of a process reads all others, which is too slow for hundreds of healthy machines.
  timers.use(setTimeout(() => timers.use(stallTimer(answerMs, () => [pid], giveUp)), answerMs))
  try {
    await Promise.race([nextChunk(sender), silence.promise])
    return sender
  } catch (error: unknown) {
    sender.close()
    throw error
  }
}

/** Returns the name and the text of the script that receives a copy from the port of {@link Sessions.feed}. */
export function receiveScript(image: Image, { hasSameBase }: IncomingCopy): readonly [string, string] {
  const isLayer = hasSameBase && image.hash !== null
  const command = hasSameBase
    ? `receive ${isLayer ? 'own' : '/'} ${skipped(image)}`
    : `unpack ${foreignCopyPath}`
  return [isLayer ? 'receive-layer' : 'receive', feedScript(command)]
}

/** Returns the script that receives the seed of kept files into the folder `$1`. */
export function seedScript(image: Image): string {
  return feedScript(`receive "$1" ${skipped(image)}`)
}

function feedScript(command: string): string {
  return `tries=0
retry() { [ $((tries += 1)) -lt 3000 ] && usleep 10000; }
until [ -c /dev/vport0p1 ] && command exec </dev/vport0p1; do retry; done 2>/dev/null
until read -r _; do retry; done
exec ${program} ${command} >/dev/null
`
}

function sendCommand(image: Image, verb: 'send' | 'changes', more: readonly string[] = []): string[] {
  const rest = [...more, ...skipped(image).split(' ')]
  if (image.hash === null) return [program, verb, '/', ...rest]
  const tools = toolsOf({ image })
  const uncover = `${tools}/umount /violin/layer && exec ${program} ${verb} /violin/layer ${rest.join(' ')}`
  return [`${tools}/unshare`, '-m', `${tools}/sh`, '-c', uncover]
}

function startSender(argv: readonly string[], sessions: Sessions): TreeSender {
  const [own, served] = duplexPair()
  sessions.serve({ argv }, served)
  return {
    write: (command) => void own.write(encodeSessionFrame(sessionFrameType.stdin, Buffer.from(command))),
    output: outputOf(own),
    close() {
      own.destroy()
      served.destroy()
    }
  }
}

/** Throws at the first line of errors. */
async function* outputOf(session: Duplex): AsyncGenerator<Uint8Array> {
  const failure = (text: string): ViolinError =>
    new ViolinError('refused', printable(text.trim(), maxProblemLength), 'it is retried')
  const sent = (payload: Uint8Array): Error =>
    failure((JSON.parse(Buffer.from(payload).toString()) as Error).message)
  let problem = ''
  for await (const { type, payload } of sessionFrames(session, sent)) {
    if (type === sessionFrameType.stdout) yield payload
    if (type === sessionFrameType.stderr) problem += Buffer.from(payload).toString()
    if (problem.includes('\n') || problem.length > maxProblemLength) throw failure(problem)
  }
}
