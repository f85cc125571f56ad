/**
 * The program with which the daemon serves pages: `class-service DIR SETTINGS`. It serves all classes that have these
 * settings, prints its port when the page answers or an error as JSON, and ends with its standard input.
 */
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { get } from 'node:https'
import { setTimeout as sleep } from 'node:timers/promises'
import { serviceOf } from '#client/base/host.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { type PageSettings, serverKeyOf, withPort } from '#core/class/pages.ts'
import { runProgram } from '#process/program.ts'
import { readPageSettings } from '#store/classes/page-settings.ts'
import { type Address, formatAddress, resolveAddress } from './address.ts'
import { type Certificate, loadCertificate } from './certificate.ts'
import { brokerOptionsOf, serveClasses } from './start.ts'

const renewalCheckMs = 60_000
const answerTimeoutMs = 20_000

async function serve(dir: string, wanted: PageSettings): Promise<number> {
  const ended = once(process.stdin.resume(), 'end').then(() => null)
  const service = serviceOf(dir)
  const load = async (): Promise<Certificate> => {
    // A path such as /dev/stdin means something else here than in the user's shell.
    for (const path of 'cert' in wanted.certificate ? Object.values(wanted.certificate) : [])
      if ((await stat(path).catch(() => null))?.isFile() === false)
        throw new ViolinError('usage', `${path} is not a regular file`, 'name one')
    return loadCertificate(dir, wanted.certificate)
  }
  const certificate = await load().catch((error: unknown) => {
    if ('selfSigned' in wanted.certificate) throw error
    throw new ViolinError(
      'refused',
      `the daemon cannot use the certificate: ${errorData(error).message}`,
      `put it and its key where the daemon can read them, such as ${dir}`
    )
  })
  const listen = await resolveAddress(wanted.listen)
  let key = serverKeyOf(wanted)
  const names = async (): Promise<string[]> =>
    [...(await readPageSettings(dir))].flatMap(([name, its]) =>
      its !== null && serverKeyOf(its) === key ? name : []
    )
  await using server = await serveClasses(
    { names, optionsOf: (name) => brokerOptionsOf(service, dir, name) },
    { listen, certificate }
  )
  key = serverKeyOf(withPort(wanted, server.port))
  await requestPage({ host: listen.host, port: server.port })
  process.stdout.write(`${server.port}\n`)
  const failure = await Promise.race([ended, server.exited, renewal(certificate, load)])
  if (failure !== null) throw failure
  return 0
}

/** Throws ViolinError `boot-failed` unless the server sends its page. */
async function requestPage(address: Address): Promise<void> {
  try {
    // The socket is our own, and the request contains no secret.
    const request = get({
      ...address,
      agent: false,
      rejectUnauthorized: false,
      signal: AbortSignal.timeout(answerTimeoutMs)
    })
    const [response] = (await once(
      request.on('error', () => undefined),
      'response'
    )) as [IncomingMessage]
    if (response.resume().statusCode !== 200) throw new Error(`status ${response.statusCode}`)
  } catch (error: unknown) {
    throw new ViolinError(
      'boot-failed',
      `the page at ${formatAddress(address)} does not answer: ${reasonOf(error)}`,
      'check the firewall of this host, and run `violin doctor`'
    )
  }
}

/** Resolves when another usable certificate has replaced this one. */
async function renewal(used: Certificate, load: () => Promise<Certificate>): Promise<ViolinError> {
  do await sleep(renewalCheckMs)
  while ((await load().catch(() => used)).cert === used.cert)
  return new ViolinError('refused', 'the server restarts with a renewed certificate', 'wait for it')
}

const [folder = '', settings = ''] = process.argv.slice(2)
runProgram(() =>
  serve(folder, JSON.parse(settings) as PageSettings).catch((error: unknown) => {
    process.stdout.write(`${JSON.stringify(errorData(error))}\n`)
    return 1
  })
)
