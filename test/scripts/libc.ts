import { getSystemErrorName } from 'node:util'
import koffi from 'koffi'

const libc = koffi.load(null)

/** Calls a function of the C library. Throws if it fails. */
export function call(prototype: string, ...args: readonly unknown[]): number {
  const result = libc.func(prototype)(...args) as number
  if (result < 0) throw new Error(`${prototype} fails: ${getSystemErrorName(-koffi.errno())}`)
  return result
}
