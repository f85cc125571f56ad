/** Finds the bridges of containers without starting a process. */
import { isContainerBridge } from '#core/doors/containers.ts'
import { readOrEmpty } from '#process/files/read.ts'

export function containerBridges(): string[] {
  return (readOrEmpty('/proc/net/dev').match(/[^\s:]+(?=:)/g) ?? []).filter(isContainerBridge).toSorted()
}
