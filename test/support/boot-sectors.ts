/** A disk image whose system is one boot sector, so that it boots at once under emulation. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { LabHost } from '#test-mesh/host.ts'

/** Writes 80 MiB of random bytes to the disk, if the count is 1. */
const filler = [
  '803f01 753d 680010 07 31ff', // skip all if the count is not 1; es:di = 0x10000
  '6669c00d661900 6640 66c1c80d 66ab 85ff 75ed', // fill 64 KiB, which is twice the window of gzip
  'be0082 66c70410007f00 66c7440400000010', // describe a transfer of 127 sectors from there
  'b91405 6681440880000000 b80043 cd13 e2f1' // 1,300 times: advance by 128 sectors, and write
].join('')

const echo = 'b2f8 ec ee ebf1' // echo the byte, and repeat

const diskRequest = [
  'b2f8 ec 2c30 88c4 b001', // take the byte as the function of the BIOS: 2 reads, and 3 writes
  'bb0080 b90200 ba8000 cd13', // apply it to the second sector
  'b030 1400 88c3 baf803 b03d ee 88d8 ee ebd2' // print =0, or =1 after an error, and repeat
].join('')

const bootSector = (more: string, answer: string): string =>
  [
    '31c0 8ec0 8ed8', // xor ax,ax; mov es,ax; mov ds,ax
    'b80102 bb0080 b90200 b600 cd13', // read the second sector to 0x8000
    'fe07 b80103 cd13', // increment its first byte, and write it
    more,
    'baf803 b023 ee 8a07 0430 ee', // print # and the count to the serial port
    'fb f4 b2fd ec a801 74f7', // halt until the port has a byte
    answer
  ].join('')

/** Imports a disk that counts its boots and echoes its console. Each name gives another image. `fills`: its first boot writes 80 MiB. */
export function importCounter(host: LabHost, name: string, fills = false): Promise<void> {
  return importDisk(host, name, fills ? 100 : 1, bootSector(fills ? filler : '', echo))
}

/** Imports a disk that counts its boots. For a 2 on its console it reads, and for a 3 it writes. It answers =0, or =1 after an error. */
export function importDiskUser(host: LabHost, name: string): Promise<void> {
  return importDisk(host, name, 1, bootSector('', diskRequest))
}

async function importDisk(host: LabHost, name: string, sizeMiB: number, code: string): Promise<void> {
  const disk = Buffer.alloc(sizeMiB * 2 ** 20)
  disk.write(code.replaceAll(' ', ''), 'hex')
  disk.write('55aa', 510, 'hex')
  disk.write(name, 1_024)
  writeFileSync(join(host.folder, name), disk)
  await host.violin('image', 'import', join(host.folder, name), '--as', name)
}

/** Types into the console of the machine `vm` of a VIOLIN when it has booted, and returns the count of its boots after the echo. */
export async function bootsOf(host: LabHost, name: string): Promise<number> {
  const command = host.violinArgv('console', `${name}/vm`).join(' ')
  const child = host.spawn(['script', '-qefc', command, '/dev/null'])
  const word = String(performance.now())
  const ended = once(child, 'close')
  let text = ''
  for await (const chunk of child.stdout ?? []) {
    const wasBooted = /#\d/.test(text)
    text += String(chunk)
    if (!wasBooted && /#\d/.test(text)) child.stdin?.write(word)
    // Ctrl-] leaves.
    if (text.includes(word)) child.stdin?.write('\x1d')
  }
  await ended
  assert.ok(text.includes(word), text)
  return Number(/#(\d)/.exec(text)?.[1])
}
