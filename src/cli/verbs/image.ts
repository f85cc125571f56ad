import { buildRouteMap, type RouteMap } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { imageNameOf } from '#core/spec/image-reference.ts'
import { print, printJson, printLine } from '#terminal/print.ts'
import { defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { table } from '#terminal/table.ts'
import { builtInImages, isBuiltInImage } from '#core/spec/image.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { pullImage } from '#client/input/pull-container.ts'
import { hostFlag, jsonFlag, listFlag, parsedFlag, textArgument, textFlag } from '../base/flags.ts'

/** An image of this host or of other members, with proposals from the daemon. */
const imageArgument = {
  parse: (text: string): string => text,
  placeholder: 'IMAGE',
  brief: 'Name or hash of the image',
  async proposeCompletions(this: Context): Promise<readonly string[]> {
    const images = await this.service.images({}).catch(() => [])
    return images.flatMap(({ names, hash }) => (names.length > 0 ? names : [hash.slice(0, 12)]))
  }
} as const

const build = defineCommand({
  docs: {
    brief: 'Build an image from Debian packages',
    fullDescription:
      'tiny: busybox only, 2 MB; every host builds it by itself. router: FRR, packet filters and measuring tools. ' +
      'host: router plus this program, for a VIOLIN inside a VIOLIN. ' +
      'Add packages and files to make an image of your own: `violin image build router --as course --with python3 --copy ./click:/usr/local/bin/click`. Packages are unpacked; their scripts do not run.'
  },
  flags: {
    as: textFlag('NAME', 'Name of your own image, or the container image that it replaces'),
    with: listFlag('PACKAGE', 'A Debian package to add'),
    copy: { ...parsedFlag('FILE:/PATH', 'A file or folder of this host to add', parseCopy), variadic: true },
    ...jsonFlag
  },
  positional: [{ parse: parseBuilder, placeholder: 'tiny|router|host', brief: 'The image to build' }],
  async func({ json, as: name, with: packages = [], copy: copies = [] }, image) {
    const isCustom = packages.length + copies.length > 0
    if (isCustom && name === undefined)
      throw new ViolinError('usage', `--with and --copy need a name for the new image`, 'add --as NAME')
    if (name !== undefined && (image === 'tiny' || isBuiltInImage(name)))
      throw new ViolinError(
        'usage',
        `${image === 'tiny' ? image : name} is a built-in image and cannot be changed`,
        'build your own image from another one: violin image build router --as course'
      )
    const custom = name === undefined ? null : { name, packages, copies }
    const built = await runDaemonTask('build', this.dir, { image, own: custom })
    if (json === true) return printJson(built)
    const hash = built.hash === null ? '' : ` (${built.hash.slice(0, 12)})`
    printLine(`built ${built.name}${hash} in ${built.seconds} s: ${built.folder}`)
  }
})

const importCommand = defineCommand({
  docs: {
    brief: 'Import a container image or a disk image from a file',
    fullDescription:
      'Takes what docker save, podman save and buildah push write: a docker archive, an OCI archive, or an OCI folder. ' +
      'Machines with this image start its program, as containers do. ' +
      'Also takes a disk image for `driver: qemu`: qcow2 or raw, plain or compressed with gzip or zstd. ' +
      'Reads standard input for `-`: `docker save web:1.2 | violin image import -`.'
  },
  flags: {
    as: textFlag('NAME', 'Name of the image (default: its own, or that of the file)'),
    ...jsonFlag
  },
  positional: [textArgument('FILE', 'The archive, folder or disk, or -')],
  async func({ as: name = null, json }, file) {
    const source = file === '-' ? { file: 'standard input', path: null } : { file, path: file }
    const imported = await runDaemonTask('import', this.dir, { ...source, name })
    if (json === true) return printJson(imported)
    const { name: image, hash, command, ports, disk } = imported
    printLine(`imported ${image} (${hash.slice(0, 12)})`)
    if (command.length > 0) printLine(`machines start its program: ${command.join(' ')}`)
    if (ports.length > 0) printLine(`ports: ${ports.join(', ')}`)
    printLine(`use it in a topology file: image: ${image}${disk === undefined ? '' : ', driver: qemu'}`)
  }
})

const list = defineCommand({
  docs: { brief: 'List the images of this host and the VIOLINs that use them' },
  flags: jsonFlag,
  async func({ json }) {
    const images = await this.service.images({})
    if (json === true) return printJson(images)
    const rows = images.map(({ names, hash, bytes, files, disk, usedBy, reason }) => [
      names.join(', ') || null,
      hash.slice(0, 12),
      bytes === null ? null : `${Math.ceil(bytes / 2 ** 20)} MiB`,
      disk === undefined ? (files?.toString() ?? null) : `${disk} disk`,
      usedBy.join(', ') || null,
      reason || null
    ])
    print(table(['image', 'hash', 'size', 'files', 'used by', ''], rows))
  }
})

const pull = defineCommand({
  docs: {
    brief: 'Fetch an image from other hosts or from a registry',
    fullDescription:
      'Fetches an image from any hosts that have it; every part is checked against the hash of the image. Use --from if hosts have different images with the same name. ' +
      'With a reference such as frrouting/frr:10.2 it fetches a container image: from hosts that have the one with its digest, or else from its registry.'
  },
  flags: {
    from: hostFlag('The host whose image of that name to fetch'),
    ...jsonFlag
  },
  positional: [imageArgument],
  async func({ from, json }, image) {
    await pullImage(this, image, { from, json: json === true })
  }
})

const remove = defineCommand({
  docs: { brief: 'Remove an image that no VIOLIN uses' },
  flags: jsonFlag,
  positional: [imageArgument],
  async func({ json }, image) {
    const removed = await this.service.removeImage({ image })
    if (json === true) return printJson(removed)
    const others = removed.names?.filter((name) => name !== imageNameOf(image)) ?? []
    printLine(`removed ${image}${others.length === 0 ? '' : `, which was also named ${others.join(', ')}`}`)
  }
})

export const image: RouteMap<Context> = buildRouteMap({
  routes: { build, import: importCommand, list, pull, remove },
  docs: { brief: 'Build, import, list, pull and remove the images of machines' }
})

function parseBuilder(text: string): (typeof builtInImages)[number] {
  const builder = builtInImages.find((name) => name === text)
  if (builder === undefined)
    throw new ViolinError('usage', `no image ${text}`, `choose one of ${builtInImages.join(', ')}`)
  return builder
}

/** Parses FILE:/PATH at the last colon, because a local path may contain colons. */
function parseCopy(text: string): { readonly from: string; readonly to: string } {
  const colon = text.lastIndexOf(':')
  if (colon > 0) return { from: text.slice(0, colon), to: text.slice(colon + 1) }
  throw new ViolinError('usage', `${text} has no target path`, 'write it as FILE:/PATH')
}
