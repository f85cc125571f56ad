import { type Command, defineCommand } from '../base/command.ts'
import { serveBridge } from '#library/bridge/serve.ts'
import { Client } from '#library/client.ts'

export const bridge: Command = defineCommand({
  docs: {
    brief: 'Serve the calls of the Python package',
    fullDescription:
      'Reads calls of the library as JSON lines from standard input, and writes their answers, until the input ends. The Python package starts it once. Ctrl-C does not end it, because that only interrupts a call of the Python program.'
  },

  async func() {
    // A person at a terminal can end it.
    if (!process.stdin.isTTY) process.on('SIGINT', () => undefined)
    await serveBridge(new Client(this.service, this.dir), process.stdin, process.stdout)
  }
})
