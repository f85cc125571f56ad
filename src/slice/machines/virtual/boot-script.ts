/** Generates the script that starts and stops the init of a container image (src/guest/system). */
import { quote, withVariables } from '#core/base/shell.ts'
import { outputPipe } from '#core/run/machine-output.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsFolder } from '#images/layout.ts'
import { readShellFile } from '#process/shell-file.ts'

/** Time for an init to stop its services, after which they are killed. */
export const initStopMs = 20_000
/** Time for systemd to start its services, after which `run:` starts with a warning. */
const systemdStartMs = 120_000
/** Time for an entry point to replace itself with systemd. */
const systemdExecMs = 10_000
/** SIGRTMIN+4 of glibc, on which systemd powers off. */
const systemdPoweroff = 38
/** Images of systemd name this signal, after which it would only halt. */
const systemdHalt = '37'

const tools = `/${toolsFolder}`

const masks = [
  // Nobody can type on the kernel's consoles.
  'systemd/system/getty.target',
  'systemd/system/systemd-firstboot.service',
  // It fails if the kernel has modules and the image lacks kmod.
  'systemd/system/kmod-static-nodes.service',
  // They would empty /tmp, or hide it under a tmpfs, after VIOLIN has copied or kept files there.
  'tmpfiles.d/tmp.conf',
  'systemd/system/tmp.mount',
  // vNICs keep the names of the topology.
  'udev/rules.d/80-net-setup-link.rules'
]

/** Returns boot.sh for an image. */
export function bootScript(program: ImageProgram): string {
  const script = withVariables(readShellFile('boot.sh', import.meta.url), {
    violin_tools: tools,
    violin_output: outputPipe('program'),
    violin_masks: masks.join(' '),
    violin_stop_signal: program.stopSignal === systemdHalt ? 'TERM' : program.stopSignal,
    violin_poweroff_signal: systemdPoweroff,
    violin_stop_seconds: initStopMs / 1_000,
    violin_exec_seconds: systemdExecMs / 1_000,
    violin_start_seconds: systemdStartMs / 1_000
  })
  return `#!${tools}/sh\nexec_init() { exec ${program.argv.map(quote).join(' ')}; }\n${script}\n`
}
