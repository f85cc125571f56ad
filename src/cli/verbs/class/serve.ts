import { once } from 'node:events'
import { resolve } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import type { Link } from '#core/class/links.ts'
import type { PageSettings } from '#core/class/pages.ts'
import { readPageSettings } from '#store/classes/page-settings.ts'
import { printLine, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand, type FlagsOf } from '../../base/command.ts'
import type { Context } from '../../base/context.ts'
import { parsedFlag, switchFlag, textFlag } from '../../base/flags.ts'
import { classArgument } from './arguments.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import {
  addressFlag,
  chooseAddress,
  formatAddress,
  parseHostAndPort,
  resolveAddress,
  storeAddress,
  urlOf
} from '#web/class/address.ts'
import { browserWarning, fingerprintOf, loadCertificate } from '#web/class/certificate.ts'
import { LinkFiles } from '#class/link-files.ts'
import { brokerOptionsOf, serveClass } from '#web/class/start.ts'

const serveFlags = {
  ...addressFlag,
  listen: parsedFlag(
    'IP[:PORT]',
    'Listen here, as behind a NAT (default: only on --address)',
    parseHostAndPort
  ),
  cert: textFlag('FILE', 'Certificate with its chain, in PEM (default: a self-signed one)'),
  key: textFlag('FILE', 'Private key of --cert, in PEM'),
  detach: switchFlag('Let the daemon serve the pages, also after a reboot'),
  stop: switchFlag('End the serving by the daemon')
}
type Flags = FlagsOf<typeof serveFlags>

export const serve: Command = defineCommand({
  docs: {
    brief: 'Serve the pages of the students and the teacher over HTTPS',
    fullDescription:
      'Prints the teacher’s link and serves the class until Ctrl-C, or with --detach until --stop. `violin class links` prints the links of the students. All links work again after a restart.'
  },
  flags: serveFlags,
  positional: [classArgument],
  async func(flags, name) {
    const { dir, service } = this
    await readClass(dir, name)
    if (flags.stop === true) return stop(this, flags, name)
    const folder = classFolder(dir, name)
    const named = await chooseAddress(folder, flags.address)
    const settings: PageSettings = {
      listen: { host: flags.listen?.host ?? named.host, port: flags.listen?.port ?? named.port },
      certificate: chooseCertificate(flags, named.host)
    }
    const listen = await resolveAddress(settings.listen)
    const certificate = await loadCertificate(dir, settings.certificate)
    const warning = browserWarning(certificate, named.host, Date.now())
    if (warning !== null && flags.cert !== undefined)
      reportLine(`browsers will warn about ${flags.cert}: ${warning}`)
    const announce = async (port: number): Promise<void> => {
      const address = { host: named.host, port: named.port || port }
      await storeAddress(folder, address)
      const [link] = (await new LinkFiles(folder).issue([null], Date.now())).links as [Link]
      if (/^(127\.|::1$)/.test(listen.host) && flags.listen === undefined)
        reportLine(
          `only this computer reaches ${listen.host}; name another address with --address or --listen`
        )
      printLine(`listening on ${formatAddress({ host: listen.host, port })}`)
      if (flags.cert === undefined)
        printLine(`self-signed certificate, SHA-256 ${fingerprintOf(certificate)}`)
      printLine(`the teacher’s link, which opens all copies: ${urlOf(address, link.token)}`)
    }
    if (flags.detach === true) {
      await announce((await service.servePages({ name, settings })).port as number)
      return printLine(`the daemon serves the pages until \`violin class serve ${name} --stop\``)
    }
    // Fails before the server starts if no daemon is running.
    await service.about({})
    await using server = await serveClass({ ...brokerOptionsOf(service, dir, name), listen, certificate })
    await announce(server.port)
    printLine('Ctrl-C ends the server; the copies keep running')
    const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal).then(() => null))
    const failure = await Promise.race([server.exited, ...signals])
    if (failure !== null) throw failure
  }
})

async function stop({ dir, service }: Context, flags: Flags, name: string): Promise<void> {
  const [other] = Object.entries(flags).find(([flag, value]) => flag !== 'stop' && Boolean(value)) ?? []
  if (other !== undefined)
    throw new ViolinError('usage', `--stop cannot be combined with --${other}`, 'omit one of them')
  const wasServed = (await readPageSettings(dir)).has(name)
  await service.servePages({ name, settings: null })
  printLine(
    wasServed
      ? `the daemon no longer serves ${name}; the copies keep running`
      : `the daemon does not serve ${name}; Ctrl-C ends a server in the foreground`
  )
}

function chooseCertificate({ cert, key }: Flags, host: string): PageSettings['certificate'] {
  if (cert === undefined && key === undefined) return { selfSigned: host }
  if (cert !== undefined && key !== undefined) return { cert: resolve(cert), key: resolve(key) }
  throw new ViolinError(
    'usage',
    '--cert and --key belong together',
    'name both, or neither for a self-signed certificate'
  )
}
