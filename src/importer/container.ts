/** Reads container images, their programs and memory sizes, for all formats of labs. */
import type { ForeignLab, Notes, Place } from './foreign.ts'
import { isUnfinished, splitWords } from '#core/base/shell.ts'
import { looksLikeReference, parseReference } from '#core/spec/image-reference.ts'

/** The container images of a lab that entities cannot run, each with the reason and the remedy. */
export type MissingImages = ReadonlyMap<string, string>

/** Returns the reference of an image in a lab, where `alpine` is `alpine:latest`; null: invalid. */
export function imageReference(text: string): string | null {
  const reference = looksLikeReference(text) ? text : `${text}:latest`
  return parseReference(reference) === null ? null : reference
}

/** Returns the references of all container images in a lab, and the names of its disk images. */
export function imagesOf({ nodes }: ForeignLab): string[] {
  const images = nodes.map(({ image, disk }) => disk?.image ?? (image && imageReference(image.reference)))
  return [...new Set(images.filter((image) => image !== null))]
}

/** Returns whether an image contains routing daemons, so that its node becomes a router. */
export function isRouting(image: string): boolean {
  return /frr|quagga|bird|router|bgp|ospf/i.test(image)
}

/** Returns whether an image has the tools that the README of a lab tells its user to type. */
export function isToolbox(image: string): boolean {
  return /\bkathara\/|multitool|netshoot/i.test(image)
}

/** Returns the words of a container's entrypoint or command. */
export function programWords(text: string, place: Place, notes: Notes): string[] {
  if (isUnfinished(text))
    notes.add(
      place,
      'start-up commands',
      'an open quote or a final backslash of a command is ignored; correct it'
    )
  return splitWords(text)
}

/** Returns the MiB of `512m`, `1Gb` or `64MiB`; `plain` is the unit of a bare number. Null: not a size. */
export function memoryMiBOf(text: string, plain: 'bytes' | 'mebibytes'): number | null {
  const memory = /^(\d{1,9})\s*([bkmg]?)i?b?$/i.exec(text.trim())
  if (memory === null) return null
  const unit = (memory[2] as string).toLowerCase() || (plain === 'bytes' ? 'b' : 'm')
  const factor = { b: 2 ** -20, k: 2 ** -10, m: 1, g: 1024 }[unit as 'b']
  return Math.max(1, Math.ceil(Number(memory[1]) * factor))
}
