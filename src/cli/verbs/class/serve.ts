import { once } from 'node:events'
import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import type { Link } from '#core/class/links.ts'
import { printLine, reportLine } from '#terminal/print.ts'
import type { Context } from '../../base/context.ts'
import { classArgument } from './arguments.ts'
import { courseworkOf } from '#class/coursework.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import {
  type Address,
  addressFlag,
  chooseAddress,
  formatAddress,
  parseHostAndPort,
  resolveAddress,
  storeAddress,
  urlOf
} from '#web/class/address.ts'
import {
  browserWarning,
  type Certificate,
  fingerprintOf,
  readCertificate,
  selfSignedCertificate
} from '#web/class/certificate.ts'
import { LinkFiles } from '#class/link-files.ts'
import { serveClass } from '#web/class/start.ts'

interface Flags {
  readonly address?: Address
  readonly listen?: ReturnType<typeof parseHostAndPort>
  readonly cert?: string
  readonly key?: string
}

const file = { kind: 'parsed', parse: String, optional: true, placeholder: 'FILE' } as const

export const serve: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: {
    brief: 'Serve the pages of the students and the teacher over HTTPS',
    fullDescription:
      'Prints the teacher’s link and serves the class until Ctrl-C. `violin class links` prints the links of the students. All links work again after a restart.'
  },
  parameters: {
    flags: {
      ...addressFlag,
      listen: {
        kind: 'parsed',
        parse: parseHostAndPort,
        optional: true,
        placeholder: 'IP[:PORT]',
        brief: 'Listen here, as behind a NAT (default: only on --address)'
      },
      cert: { ...file, brief: 'Certificate with its chain, in PEM (default: a self-signed one)' },
      key: { ...file, brief: 'Private key of --cert, in PEM' }
    },
    positional: { kind: 'tuple', parameters: [classArgument] }
  },
  async func(flags, name) {
    const { dir, service } = this
    await readClass(dir, name)
    const folder = classFolder(dir, name)
    const named = await chooseAddress(folder, flags.address)
    const listen = await resolveAddress({
      host: flags.listen?.host ?? named.host,
      port: flags.listen?.port ?? named.port
    })
    const certificate = await chooseCertificate(dir, flags, named.host)
    // Fails before the server starts if no daemon is running.
    await service.about({})
    const coursework = courseworkOf(service, dir, name)
    await using server = await serveClass({
      dir,
      name,
      service,
      coursework,
      listen,
      certificate,
      now: Date.now
    })
    const address = { host: named.host, port: named.port || server.port }
    await storeAddress(folder, address)
    const [link] = (await new LinkFiles(folder).issue([null], Date.now())).links as [Link]
    if (/^(127\.|::1$)/.test(listen.host) && flags.listen === undefined)
      reportLine(`only this computer reaches ${listen.host}; name another address with --address or --listen`)
    printLine(`listening on ${formatAddress({ host: listen.host, port: server.port })}`)
    if (flags.cert === undefined) printLine(`self-signed certificate, SHA-256 ${fingerprintOf(certificate)}`)
    printLine(`the teacher’s link, which opens all copies: ${urlOf(address, link.token)}`)
    printLine('Ctrl-C ends the server; the copies keep running')
    const signals = ['SIGINT', 'SIGTERM', 'SIGHUP'].map((signal) => once(process, signal).then(() => null))
    const failure = await Promise.race([server.exited, ...signals])
    if (failure !== null) throw failure
  }
})

async function chooseCertificate(dir: string, { cert, key }: Flags, host: string): Promise<Certificate> {
  if (cert === undefined && key === undefined) return selfSignedCertificate(dir, host, Date.now())
  if (cert === undefined || key === undefined)
    throw new ViolinError(
      'usage',
      '--cert and --key belong together',
      'name both, or neither for a self-signed certificate'
    )
  const certificate = readCertificate(cert, key)
  const warning = browserWarning(certificate, host, Date.now())
  if (warning !== null) reportLine(`browsers will warn about ${cert}: ${warning}`)
  return certificate
}
