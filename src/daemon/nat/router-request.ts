/** Sends a request to the port that PCP and NAT-PMP share, and repeats it until the router answers. */
import { createSocket } from 'node:dgram'

const serverPort = 5351
/** Pause until the request is sent again. */
const resendMs = 500

/** Returns the first datagram of the router that `isAnswer` accepts. Throws if none arrives before the signal. */
export async function askRouter(
  gateway: string,
  message: Buffer,
  isAnswer: (answer: Buffer) => boolean,
  signal: AbortSignal
): Promise<Buffer> {
  signal.throwIfAborted()
  const socket = createSocket('udp4')
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>()
  socket.on('message', (answer, from) => {
    if (from.address === gateway && isAnswer(answer)) resolve(answer)
  })
  socket.on('error', reject)
  signal.addEventListener('abort', () => reject(new Error('the router does not answer')))
  const send = (): void => socket.send(message, serverPort, gateway)
  const timer = setInterval(send, resendMs)
  try {
    send()
    return await promise
  } finally {
    clearInterval(timer)
    socket.close()
  }
}
