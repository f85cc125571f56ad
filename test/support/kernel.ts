import { join } from 'node:path'
import { tinyNames } from '#images/layout.ts'

/** The library that every User-Mode Linux kernel preloads, for tests that boot one without the image `tiny`. */
export const preloadPath: string = join(import.meta.dirname, '../../src/images', tinyNames.preload)
