/** Reads the program of a stored container image. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { layeredFormat } from '#core/spec/image.ts'
import { hasLayers, isContainerImage, programPath, readManifest } from '../layers/stored.ts'
import { type ImageProgram, parseProgram } from './program.ts'

/** Returns the program of an image; null: it is no container image. Throws SyntaxError, and as {@link readManifest} does. */
export function readProgram(image: string): ImageProgram | null {
  if (!isContainerImage(image)) return null
  const manifest = hasLayers(image) ? readManifest(image) : null
  return parseProgram(
    manifest?.format === layeredFormat ? manifest.program : readFileSync(join(image, programPath), 'utf8')
  )
}
