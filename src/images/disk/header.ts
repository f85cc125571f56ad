/** Recognizes disk images by their first bytes, and checks the header of qcow2 (QEMU, docs/interop/qcow2.txt). */
import { ViolinError } from '#core/base/errors.ts'
import type { DiskFormat } from '#core/spec/image.ts'

/** Number of bytes that the functions of this file need: one sector. */
export const diskHeaderBytes = 512

const qcowMagic = 'QFI\xfb'
/** Offsets in the header of qcow2. Version 2 has no features. */
const qcow = { version: 4, backingFile: 8, encryption: 32, incompatibleFeatures: 72 } as const
const features = { corrupt: 1n << 1n, dataFile: 1n << 2n, known: 0b11111n } as const
/** The end of a master boot record. Disks with a GPT have one, too. */
const bootSignature = { at: 510, value: 0x55aa } as const

const convert = 'qemu-img convert -O qcow2 FILE disk.qcow2'
/** Files that users take for disk images, by their first bytes. */
const otherFiles: readonly { readonly start: RegExp; readonly name: string; readonly remedy: string }[] = [
  { start: /^(KDMV|# Disk DescriptorFile)/, name: 'a VMDK disk', remedy: `convert it: ${convert}` },
  { start: /^(conectix|vhdxfile)/, name: 'a disk of Hyper-V', remedy: `convert it: ${convert}` },
  { start: /^<<< .* Disk Image >>>/, name: 'a disk of VirtualBox', remedy: `convert it: ${convert}` },
  { start: /^\xfd7zXZ/, name: 'compressed with xz', remedy: 'unpack it: xz -dk FILE' },
  { start: /^BZh\d1AY/, name: 'compressed with bzip2', remedy: 'unpack it: bzip2 -dk FILE' }
]

/** Returns the format of a file that starts with `header`; null: it is no disk. Throws ViolinError `refused`. */
export function diskFormatOf(header: Buffer): DiskFormat | null {
  const text = header.toString('latin1')
  if (text.startsWith(qcowMagic)) return 'qcow2'
  const other = otherFiles.find(({ start }) => start.test(text))
  if (other !== undefined) throw new ViolinError('refused', `it is ${other.name}`, other.remedy)
  const isWhole = header.length >= diskHeaderBytes
  return isWhole && header.readUInt16BE(bootSignature.at) === bootSignature.value ? 'raw' : null
}

/**
 * Throws ViolinError `refused` for a disk that would make QEMU open another file, or that QEMU cannot use. The content
 * of a raw disk has no meaning to QEMU.
 */
export function checkDiskHeader(format: DiskFormat, header: Buffer): void {
  const problem = format === 'raw' ? null : qcowProblem(header)
  if (problem === null) return
  throw new ViolinError('refused', `the disk ${problem}`, `if you trust it, make a plain copy: ${convert}`)
}

function qcowProblem(header: Buffer): string | null {
  if (header.length < diskHeaderBytes || !header.toString('latin1').startsWith(qcowMagic))
    return 'has no header of qcow2'
  const version = header.readUInt32BE(qcow.version)
  if (version !== 2 && version !== 3) return `has version ${version} of qcow`
  if (header.readBigUInt64BE(qcow.backingFile) !== 0n) return 'names a backing file'
  if (header.readUInt32BE(qcow.encryption) !== 0) return 'is encrypted'
  const flags = version === 2 ? 0n : header.readBigUInt64BE(qcow.incompatibleFeatures)
  if ((flags & features.dataFile) !== 0n) return 'names a data file'
  if ((flags & features.corrupt) !== 0n) return 'is marked as corrupt'
  return (flags & ~features.known) === 0n ? null : 'has unknown features of qcow2'
}
