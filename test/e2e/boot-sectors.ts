/** A disk image whose system is one boot sector, so that it boots at once under emulation. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost } from '#lab/host.ts'

const bootSector = [
  '31c0 8ec0 8ed8', // xor ax,ax; mov es,ax; mov ds,ax
  'b80102 bb0080 b90200 b600 cd13', // read the second sector to 0x8000
  'fe07 b80103 cd13', // increment its first byte, and write it
  'baf803 b023 ee 8a07 0430 ee', // print # and the count to the serial port
  'fb f4 b2fd ec a801 74f7', // halt until the port has a byte
  'b2f8 ec ee ebf1' // echo it, and repeat
].join('')

/** Imports a disk that counts its boots and echoes its console. Each name gives another image. */
export async function importCounter(host: LabHost, name: string): Promise<void> {
  const disk = Buffer.alloc(2 ** 20)
  disk.write(bootSector.replaceAll(' ', ''), 'hex')
  disk.write('55aa', 510, 'hex')
  disk.write(name, 1_024)
  writeFileSync(join(host.folder, name), disk)
  await host.violin('image', 'import', join(host.folder, name), '--as', name)
}
