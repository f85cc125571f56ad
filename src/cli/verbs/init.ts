import { printJson, printLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../base/command.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { isServing } from '#api/client.ts'
import { startNewHost } from '../base/setup.ts'
import { jsonFlag, networkKeyOption, newHostFlags } from '../base/flags.ts'

export const init: Command = defineCommand({
  docs: { brief: "Create this host's identity and a new mesh" },
  flags: { ...newHostFlags, ...jsonFlag },
  async func({ json, 'network-key': networkKey, ...options }) {
    const initOptions = { ...options, ...networkKeyOption(networkKey) }
    const founded = await runDaemonTask('init', this.dir, initOptions)
    if (json === true) {
      printJson(founded)
      return startNewHost(this.dir)
    }
    printLine(`created a mesh with its first host ${founded.name} (${founded.id})`)
    printLine('so that the mesh survives the loss of this host: violin backup FILE')
    await startNewHost(this.dir)
    const start = (await isServing(this.dir)) ? '' : '`violin daemon --detach` and '
    printLine(`next: \`violin up FILE\`, or ${start}\`violin invite\``)
  }
})
