/**
 * The daemon's program. `run --dir DIR [--listen MULTIADDR]...` runs the host in the foreground;
 * `init|id|join|doctor|build|kernel|import|pull --dir DIR` run once, read options as JSON from standard input and print one
 * JSON line, `{"ok":…}` or `{"error":…}`.
 */
import { text } from 'node:stream/consumers'
import { parseArgs } from 'node:util'
import * as z from 'zod'
import { ViolinError, errorCodes, errorData } from '#core/base/errors.ts'
import { runProgram } from '#process/program.ts'
import { printable } from '#core/base/printable.ts'
import { startDaemon } from './daemon.ts'
import { builtInImages } from '#images/container/import.ts'
import { buildImage, buildKernelImage, importContainer, pullContainer, pullLabImages } from './local/build.ts'
import { doctor } from './doctor.ts'
import { foundMesh, parseEndpoints, prepareJoin, joinMesh } from './membership/founding.ts'
import { logsToJournal, openDaemonLog } from './local/daemon-log.ts'

/** `RestartPreventExitStatus=` of violin.service: another start would fail as well. */
const noRestartStatus = 78

const founding = z.strictObject({
  name: z.string().optional(),
  listen: z.array(z.string()).optional(),
  announce: z.array(z.string()).optional(),
  networkKey: z.string().max(4_096).optional()
})
const building = z.strictObject({
  image: z.enum(builtInImages),
  own: z
    .strictObject({
      name: z.string(),
      packages: z.array(z.string()),
      copies: z.array(z.strictObject({ from: z.string(), to: z.string() }))
    })
    .nullable()
})
const importing = z.strictObject({ file: z.string(), path: z.string(), name: z.string().nullable() })
const pulling = z.strictObject({ image: z.string() })
const pullingLab = z.strictObject({ images: z.array(z.string()) })
const joining = founding.extend({ token: z.string().max(64 * 1024), via: z.array(z.string()).optional() })

async function run(
  dir: string,
  { listen, announce, debug }: { listen: readonly string[]; announce: readonly string[]; debug: boolean }
): Promise<number> {
  // Standard output may be a file on a full disk.
  process.stdout.on('error', () => undefined)
  const log = openDaemonLog(dir, debug)
  const daemon = await startDaemon(dir, { listen, announce: parseEndpoints(announce), log })
  const { name, id } = daemon.identity
  process.stdout.write(`${name} (${id}) is up at ${daemon.mesh.addresses().join(', ')}\n`)
  const stopRequested = new Promise<void>((resolve) => {
    process.once('SIGTERM', () => resolve())
    process.once('SIGINT', () => resolve())
  })
  await Promise.race([stopRequested, daemon.left])
  await daemon.close()
  return 0
}

async function once<T>(work: () => Promise<T>): Promise<number> {
  try {
    process.stdout.write(`${JSON.stringify({ ok: await work() })}\n`)
    return 0
  } catch (error: unknown) {
    process.stdout.write(`${JSON.stringify({ error: errorData(error) })}\n`)
    return 1
  }
}

async function options<T>(schema: z.ZodType<T>): Promise<T> {
  const input = await text(process.stdin)
  return schema.parse(input.trim() === '' ? {} : JSON.parse(input))
}

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      dir: { type: 'string' },
      listen: { type: 'string', multiple: true, default: [] },
      announce: { type: 'string', multiple: true, default: [] },
      debug: { type: 'boolean', default: false }
    }
  })
  const dir = values.dir
  if (dir === undefined) throw new ViolinError('usage', 'no folder given', 'daemon run --dir DIR')
  switch (positionals[0]) {
    case 'run':
      return run(dir, values)
    case 'init':
      return once(async () => foundMesh(dir, await options(founding)))
    case 'id':
      return once(async () => prepareJoin(dir))
    case 'join':
      return once(async () => {
        const { token, ...rest } = await options(joining)
        return joinMesh(dir, token, rest)
      })
    case 'build':
      return once(async () => {
        const { image, own } = await options(building)
        return buildImage(dir, image, own)
      })
    case 'kernel':
      return once(() => buildKernelImage(dir))
    case 'import':
      return once(async () => importContainer(dir, await options(importing)))
    case 'pull':
      return once(async () => pullContainer(dir, await options(pulling)))
    case 'pull-lab':
      return once(async () => pullLabImages(dir, await options(pullingLab)))
    case 'doctor':
      return once(async () => ({ checks: await doctor(dir) }))
    default:
      throw new ViolinError(
        'usage',
        `no mode ${positionals[0] ?? ''}`,
        'run, init, id, join, build, kernel, import, pull, pull-lab or doctor'
      )
  }
}

runProgram(() =>
  main().catch((error: unknown) => {
    const data = errorData(error)
    process.stderr.write(`violin: ${printable(`${data.message}; ${data.remedy}`)}\n`)
    if (process.argv.includes('--debug'))
      process.stderr.write(`${error instanceof Error ? (error.stack ?? '') : ''}\n`)
    return data.code === 'store-damaged' && logsToJournal() ? noRestartStatus : errorCodes[data.code]
  })
)
