/**
 * Copies the files that a virtual machine without `keep:` has in its memory: the root of `tiny`, or the upper layer of
 * another image (src/guest/root). copy-tree runs in the guest for that.
 */
import { duplexPair, type Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { encodeSessionFrame, sessionFrames, sessionFrameType } from '#core/base/session.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { toolsFolder } from '#images/layout.ts'
import type { TreeSender } from '#process/copy/rounds.ts'
import { foreignCopyPath } from '../install-script.ts'
import type { IncomingCopy, Layer } from '../contract.ts'
import { pauseScript, resumeScript } from './pause.ts'
import type { Sessions } from './sessions.ts'

type Image = SpecEntity['image']

const program = '/lib/violin/copy-tree'
const maxProblemLength = 200

/** Returns the paths that each start creates again. */
function skipped({ hash }: Image): string {
  const own = hash === null ? '/bin/busybox /lib/violin /lib/modules' : '/usr/lib/violin'
  return `/run /violin /dev /proc /sys ${own}`
}

/** `run` runs a script in the guest's agent. */
export function guestLayer(image: Image, sessions: Sessions, run: (script: string) => Promise<void>): Layer {
  return {
    send: () => startSender(image, sessions),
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

function startSender(image: Image, sessions: Sessions): TreeSender {
  const tools = `/${toolsFolder}`
  const uncover = `${tools}/umount /violin/layer && exec ${program} send /violin/layer ${skipped(image)}`
  const argv =
    image.hash === null
      ? [program, 'send', '/', ...skipped(image).split(' ')]
      : [`${tools}/unshare`, '-m', `${tools}/sh`, '-c', uncover]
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
