/** The faults of the disks of a virtual machine. Each disk that stores its files has a mapping (map-disk.c), whose table they replace. */
import { readFileSync } from 'node:fs'
import { withVariables } from '#core/base/shell.ts'
import type { EntityFile, SpecEntity } from '#core/spec/spec.ts'
import type { DiskFault } from '#core/faults/machine-faults.ts'
import { toolsOf } from '#images/layout.ts'
import { readShellFile } from '#process/shell-file.ts'

const mapper = '/violin/map-disk'

let program: Uint8Array | undefined

/** Returns the program of map-disk.c, with its place in a machine. */
export function diskMapperFile(): EntityFile {
  program ??= readFileSync(new URL(`map-disk-${process.arch}.so`, import.meta.url))
  return { path: mapper, mode: 0o755, data: program }
}

/** Returns a command that prints a line when the fault has begun, and ends it after a line of input. */
export function diskFaultCommand(entity: SpecEntity, { mode, delayMs }: DiskFault): string[] {
  const script = withVariables(readShellFile('disk-fault.sh', import.meta.url), {
    mode,
    delay_ms: delayMs ?? '',
    mapper
  })
  return ['/bin/sh', '-c', `PATH=${toolsOf(entity)} exec sh -c "$1"`, 'sh', script]
}
