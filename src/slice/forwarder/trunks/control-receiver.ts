/** Handles the items of a control datagram (frame/trunk/control.ts) from the peer of a trunk. */
import { type ControlItem, controlType, decodeLoss, decodePort, decodeTraffic } from '#frame/trunk/control.ts'
import { maxNeighbours } from '#core/layout/replication.ts'
import type { Ip } from '#syscalls/sockets/socket-address.ts'
import { decodeKeys } from '../base/host-key.ts'
import type { Trunk } from './trunk.ts'
import type { TrunkSession } from '../crypto/trunk-session.ts'

/** Where, when and in which session a datagram arrived. */
export interface DatagramOrigin {
  readonly session: TrunkSession
  readonly ip: Ip
  readonly port: number
  /** Length of the whole datagram. */
  readonly bytes: number
  readonly receivedMs: number
}

/** Handles items in order, but passes those of vLANs and of the daemon to `passOn`. */
export function handleControl(
  trunk: Trunk,
  items: readonly ControlItem[],
  { session, ip, port, bytes, receivedMs }: DatagramOrigin,
  passOn: (item: ControlItem) => void
): void {
  let hasReply = false
  for (const item of items) {
    const { type, body } = item
    // Send one reply per datagram, no longer than the datagram, so that a peer cannot amplify traffic or work.
    if (mayHaveReply(type)) {
      if (hasReply) continue
      hasReply = true
    }
    switch (type) {
      case controlType.election:
      case controlType.shortcut:
      case controlType.member:
      case controlType.cableEnd:
      case controlType.wire:
        passOn(item)
        break
      case controlType.daemon:
        if (trunk.admitsDaemonDatagram()) passOn(item)
        break
      case controlType.probe:
      case controlType.challenge:
        trunk.answerProbe(session, body, ip, port)
        break
      case controlType.answer:
        trunk.handleAnswer(body)
        break
      case controlType.rekey:
        trunk.handleRekey(session, body)
        break
      case controlType.offload:
        session.peerTakesOffload = body[0] === 1
        session.peerTakesLongUdp = body[1] === 1
        break
      case controlType.loss:
        session.peerLoss = decodeLoss(body)
        break
      case controlType.traffic:
        trunk.notePeerCounters(decodeTraffic(body))
        break
      case controlType.uplink:
        trunk.paths.notePeerUplink({ ip, port }, body[0] === 1)
        break
      case controlType.neighbours:
        trunk.setNeighbours(decodeKeys(body, maxNeighbours))
        break
      case controlType.dataPort:
        trunk.dataPort.setPort(decodePort(body), trunk.env.unstalledMs)
        break
      case controlType.train:
        trunk.measurements.handleTrain(body, bytes, receivedMs)
        break
      case controlType.trainReport:
        trunk.measurements.handleTrainReport(body)
        break
      case controlType.close:
        trunk.handleClose(session)
        return
      default:
        // Items of later releases are ignored.
        break
    }
  }
}

function mayHaveReply(type: number): boolean {
  return type === controlType.probe || type === controlType.challenge || type === controlType.rekey
}
