import { generateKeyPairSync } from 'node:crypto'
import { buildRouteMap, type RouteMap } from '@stricli/core'
import qrcode from 'qrcode-terminal'
import { type DeviceOptions, type DeviceRow, type DeviceSettings, wireGuardKey } from '#api/devices.ts'
import type { Progress } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { lines, print, printJson, printLine, report, reportLine, type Styled } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { defineCommand, type FlagsOf } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { showProgress } from '#client/base/progress.ts'
import { hostFlag, jsonFlag, parsedFlag, textArgument, textFlag } from '../base/flags.ts'
import { reportOwnerOf } from '#client/input/names.ts'

/** Keeps the mapping of a NAT open, so that members can reach an idle device. */
const keepaliveSeconds = 25
const noExit = 'none'

const outputFlags = {
  qr: { kind: 'boolean', optional: true, brief: 'Show a QR code for each portal (default: at a terminal)' },
  ...jsonFlag
} as const
const optionFlags = {
  portal: {
    ...hostFlag('A host through which it can enter, and which sees its traffic (default: this host)'),
    variadic: true
  },
  exit: textFlag('MEMBER', `Send all its other traffic through this exit, through \`any\`, or \`${noExit}\``)
} as const
type OutputFlags = FlagsOf<typeof outputFlags>

const violinArgument = textArgument('NAME', 'A private network, or another VIOLIN')
const deviceArgument = textArgument('DEVICE', 'Name of the device')

const add = defineCommand({
  docs: {
    brief: 'Add a device, and print its WireGuard configuration',
    fullDescription: 'Its private key is printed once, and stored nowhere.'
  },
  flags: {
    publicKey: parsedFlag('KEY', 'Use a key that the device has created', parseKey),
    ip: textFlag('ADDRESS', 'Its address (default: the next free one)'),
    ...optionFlags,
    ...outputFlags
  },
  positional: [textArgument('NAME[/LAN]', 'A private network, or a vLAN of another VIOLIN'), deviceArgument],
  async func({ publicKey, ip, ...flags }, place, name) {
    const [, violin = place, lan] = /^([^/]*)\/(.*)$/.exec(place) ?? []
    const keys = publicKey === undefined ? newKeys() : { publicKey, privateKey: null }
    await reportOwnerOf(this.service, violin)
    const adding = this.service.addDevice({
      violin,
      name,
      publicKey: keys.publicKey,
      ...optionsOf(flags),
      ...(lan === undefined ? {} : { lan }),
      ...(ip === undefined ? {} : { ip })
    })
    await showSettings(adding, keys.privateKey, flags, `adding ${name}`)
  }
})

const set = defineCommand({
  docs: { brief: 'Change the portals or the exit of a device' },
  flags: {
    portal: { ...optionFlags.portal, brief: 'A host through which it can enter; replaces the former ones' },
    exit: optionFlags.exit,
    ...jsonFlag
  },
  positional: [violinArgument, deviceArgument],
  async func(flags, violin, name) {
    const options = optionsOf(flags)
    if (Object.keys(options).length === 0)
      throw new ViolinError('usage', 'there is nothing to change', 'add `--portal HOST` or `--exit MEMBER`')
    await reportOwnerOf(this.service, violin)
    await showSettings(
      this.service.changeDevice({ violin, name, ...options }),
      null,
      flags,
      `changing ${name}`
    )
  }
})

const config = defineCommand({
  docs: { brief: 'Print the configuration of a device, without its private key' },
  flags: jsonFlag,
  positional: [violinArgument, deviceArgument],
  async func(flags, violin, name) {
    await reportOwnerOf(this.service, violin)
    await showSettings(this.service.changeDevice({ violin, name }), null, flags, 'asking its portals')
  }
})

const remove = defineCommand({
  docs: { brief: 'Remove a device, which loses access at once' },
  flags: jsonFlag,
  positional: [violinArgument, deviceArgument],
  async func({ json }, violin, name) {
    await reportOwnerOf(this.service, violin)
    await showProgress(this.service.removeDevice({ violin, name }), json === true, `removing ${name}`)
  }
})

const list = defineCommand({
  docs: { brief: 'List the devices with their portals and last handshakes' },
  flags: jsonFlag,
  positional: [violinArgument],
  async func({ json }, violin) {
    await reportOwnerOf(this.service, violin)
    const rows = await this.service.devices({ violin })
    if (json === true) return printJson(rows)
    if (rows.length === 0) return printLine(`no devices; add one: violin network device add ${violin} NAME`)
    printDevices(rows)
  }
})

const open = defineCommand({
  docs: {
    brief: 'Let devices enter through this host',
    fullDescription:
      'The owner then chooses the devices, with `--portal`. Run it again to change the options.'
  },
  flags: {
    port: parsedFlag('PORT', 'UDP port (default: the first free one from 51820)', parsePort),
    announce: textFlag(
      'ADDRESS',
      'Address or name at which devices reach it, with an optional :PORT (default: that of this host)'
    ),
    ...jsonFlag
  },
  positional: [violinArgument],
  async func({ json, port, announce }, violin) {
    await reportOwnerOf(this.service, violin)
    const opening = this.service.openPortal({
      violin,
      ...(port === undefined ? {} : { port }),
      ...(announce === undefined ? {} : { announce })
    })
    await showProgress(opening, json === true, 'opening the portal')
  }
})

const close = defineCommand({
  docs: { brief: 'Let no more devices enter through this host' },
  flags: jsonFlag,
  positional: [violinArgument],
  async func({ json }, violin) {
    await reportOwnerOf(this.service, violin)
    await showProgress(this.service.closePortal({ violin }), json === true, 'closing the portal')
  }
})

export const device: RouteMap<Context> = buildRouteMap({
  routes: { add, list, config, set, remove },
  docs: { brief: 'Connect phones and other computers by the WireGuard app' }
})

export const portal: RouteMap<Context> = buildRouteMap({
  routes: { open, close },
  docs: { brief: 'Make this host an entrance for devices' }
})

/** Prints a table of devices, and the problems of their portals. */
export function printDevices(rows: readonly DeviceRow[]): void {
  print(deviceTable(rows))
  const problems = rows.flatMap(({ portals }) =>
    portals.flatMap(({ name, problem }) =>
      problem === null ? [] : `the portal ${name} does not work: ${problem}`
    )
  )
  for (const problem of new Set(problems)) printLine(problem)
}

function deviceTable(rows: readonly DeviceRow[]): Styled {
  const cells = rows.map(({ name, addresses, exit, portals }) => {
    const agoMs = Math.min(...portals.map(({ handshakeAgoMs }) => handshakeAgoMs ?? Infinity))
    const handshake = agoMs === Infinity ? null : `${Math.round(agoMs / 1_000)} s ago`
    const names = portals.map((one) => (one.hasPort && portals.length > 1 ? `${one.name}*` : one.name))
    return [name, addresses[0] ?? null, names.join(' '), handshake, exit]
  })
  return table(['device', 'address', 'portals', 'handshake', 'exit'], cells)
}

/** Shows the progress, and then the settings: also after a failure, because nothing else has the private key. */
async function showSettings(
  rows: AsyncIterable<Progress | DeviceSettings>,
  privateKey: string | null,
  flags: OutputFlags,
  initialText: string
): Promise<void> {
  const received: DeviceSettings[] = []
  async function* progress(): AsyncGenerator<Progress> {
    for await (const row of rows)
      if (row.kind === 'device') received.push(row)
      else yield row
  }
  try {
    await showProgress(progress(), flags.json === true, initialText)
  } finally {
    for (const settings of received) printSettings(settings, privateKey, flags)
  }
}

function printSettings(settings: DeviceSettings, privateKey: string | null, { json, qr }: OutputFlags): void {
  const portals = settings.portals.map((one) => ({ ...one, config: configOf(settings, one, privateKey) }))
  if (json === true) return printJson({ ...settings, portals })
  const [first, ...others] = portals
  const alternatives = others.map(
    ({ name, publicKey, endpoint }) =>
      `\n# To enter through ${name.replaceAll('\n', ' ')}, use these lines instead:\n# PublicKey = ${publicKey}\n# Endpoint = ${endpoint}\n`
  )
  print(lines([first?.config, ...alternatives].join('')))
  if (privateKey === null) return reportLine('complete it with the private key of the device')
  if (qr ?? process.stdout.isTTY)
    for (const one of portals) {
      reportLine(`scan this with the WireGuard app, to enter through ${one.name}:`)
      qrcode.generate(one.config, { small: true }, (picture) => report(lines(`${picture}\n`)))
    }
  reportLine('the private key is stored nowhere, and is not shown again')
}

/** Returns a configuration in the format of wg-quick(8), which the apps read, too. */
function configOf(
  { addresses, dns, mtu, allowedIps }: DeviceSettings,
  { publicKey, endpoint }: DeviceSettings['portals'][number],
  privateKey: string | null
): string {
  return [
    '[Interface]',
    privateKey === null ? '# PrivateKey =' : `PrivateKey = ${privateKey}`,
    `Address = ${addresses.join(', ')}`,
    `DNS = ${dns.join(', ')}`,
    ...(mtu === null ? [] : [`MTU = ${mtu}`]),
    '',
    '[Peer]',
    `PublicKey = ${publicKey}`,
    `Endpoint = ${endpoint}`,
    `AllowedIPs = ${allowedIps.join(', ')}`,
    `PersistentKeepalive = ${keepaliveSeconds}`,
    ''
  ].join('\n')
}

function newKeys(): { readonly publicKey: string; readonly privateKey: string } {
  const { x = '', d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' })
  const base64 = (key: string): string => Buffer.from(key, 'base64url').toString('base64')
  return { publicKey: base64(x), privateKey: base64(d) }
}

function optionsOf({ portal: portals, exit }: FlagsOf<typeof optionFlags>): DeviceOptions {
  return {
    ...(portals === undefined ? {} : { portals }),
    ...(exit === undefined ? {} : { exit: exit === noExit ? null : exit })
  }
}

/** Throws ViolinError `usage`. */
function parseKey(key: string): string {
  if (wireGuardKey.test(key) && !/^A{43}/.test(key)) return key
  throw new ViolinError(
    'usage',
    'this is not a WireGuard key',
    'copy its 44 characters from the app, or from `wg pubkey`'
  )
}

/** Throws ViolinError `usage`. */
function parsePort(port: string): number {
  if (/^[1-9]\d{0,4}$/.test(port) && Number(port) <= 65_535) return Number(port)
  throw new ViolinError(
    'usage',
    `${JSON.stringify(port.slice(0, 20))} is not a port`,
    'use a number from 1 to 65535'
  )
}
