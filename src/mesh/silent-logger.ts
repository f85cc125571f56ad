/** A logger for libp2p that discards everything. Its own costs much for each stream, even while it prints nothing. */
import type { ComponentLogger, Logger } from '@libp2p/interface'

const discard = (): void => undefined
const logger: Logger = Object.assign((): void => undefined, {
  error: discard,
  trace: discard,
  enabled: false,
  newScope: () => logger
})

export const silentLogger: ComponentLogger = { forComponent: () => logger }
