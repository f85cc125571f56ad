/** Copies the folder `compose` to the path in the argument, and adds the image of its services. */
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { dockerArchive, layerOf } from '../../images/saved-image.ts'

const folder = process.argv[2] as string
const busybox = join(import.meta.dirname, '../../../guest-system/x64/busybox')
const layer = await layerOf([['bin/'], ['bin/busybox', readFileSync(busybox)]])

cpSync(join(import.meta.dirname, 'compose'), folder, { recursive: true })
cpSync(busybox, join(folder, 'busybox'))
writeFileSync(join(folder, 'image.tar'), await dockerArchive({ layers: [layer], reference: 'busybox:test' }))
