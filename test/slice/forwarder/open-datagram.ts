/** Opens one datagram in the memory of its session. */
import { datagramOverheadBytes } from '#frame/trunk/datagram.ts'
import { DatagramBatch } from '#slice/forwarder/crypto/datagram-cipher.ts'
import type { TrunkSession } from '#slice/forwarder/crypto/trunk-session.ts'

const batch = new DatagramBatch('open')

/** Returns the plaintext's length, or -1 if the datagram is forged or repeated. */
export function openDatagram(session: TrunkSession, at: number, length: number, nowMs: number): number {
  const phase = session.open(batch, at, length, nowMs)
  batch.run()
  const isAccepted = phase !== null && batch.isAuthentic(0) && session.accept(phase, at, nowMs)
  return isAccepted ? length - datagramOverheadBytes : -1
}
