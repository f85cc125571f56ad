/** Generates the script that starts and stops the init of a container image (src/guest/system). Pure. */
import { quote } from '#core/base/shell.ts'
import { programLogPath } from '#core/routing/config-paths.ts'
import type { ImageProgram } from '#images/container/program.ts'
import { toolsFolder } from '#images/layout.ts'
import { healthLines } from '../program-script.ts'

/** Time for an init to stop its services, after which they are killed. */
export const initStopMs = 20_000
/** Time for systemd to start its services, after which `run:` starts with a warning. */
const systemdStartMs = 120_000
/** Time for an entry point to replace itself with systemd. */
const systemdExecMs = 10_000
/** SIGRTMIN+4 of glibc, on which systemd powers off. */
const systemdPoweroff = 38

const tools = `/${toolsFolder}`

const masks = [
  // Nobody can type on the kernel's consoles.
  'systemd/system/getty.target',
  'systemd/system/systemd-firstboot.service',
  // It fails if the kernel has modules and the image lacks kmod.
  'systemd/system/kmod-static-nodes.service',
  // vNICs keep the names of the topology.
  'udev/rules.d/80-net-setup-link.rules'
]

/**
 * Returns a shell script. Without an argument it lets the first process start the init, waits for the services, and prints
 * warnings. With `stop` it asks the init to shut down, and ends with it or after the time-out.
 */
export function bootScript(program: ImageProgram): string {
  const lines = [
    `#!${tools}/sh`,
    'case $1 in',
    'launch)',
    `  umask 022 && exec >${programLogPath} 2>&1 </dev/null`,
    // Inits leave the hardware alone in a container. OpenRC knows only a few values.
    '  export container="${container:-lxc}"',
    `  exec ${program.argv.map(quote).join(' ')}`,
    '  ;;',
    'stop)',
    ...stopLines(program.stopSignal),
    `  exec ${tools}/sleep ${initStopMs / 1_000}`,
    '  ;;',
    'esac',
    'if [ -e /lib/systemd/systemd ]; then',
    `  ${tools}/mkdir -p /run/systemd/system /run/udev/rules.d`,
    `  for mask in ${masks.join(' ')}; do ${tools}/ln -s /dev/null /run/$mask; done`,
    'fi',
    'echo >/run/violin/boot',
    `${tools}/sleep 1`,
    ...systemdLines,
    'id=1',
    ...healthLines(program.health)
  ]
  return `${lines.join('\n')}\n`
}

/** On SIGTERM systemd only executes itself again, and sysvinit does nothing. */
function stopLines(signal: string): string[] {
  if (signal !== 'TERM') return [`  kill -s ${signal} 1`]
  return [
    `  if [ /proc/1/exe -ef /lib/systemd/systemd ]; then kill -${systemdPoweroff} 1`,
    '  elif [ -p /run/initctl ]; then kill -s INT 1',
    '  else kill -s TERM 1; fi'
  ]
}

const systemdLines = String.raw`tries=0
while [ -e /lib/systemd/systemd ] && ! [ /proc/1/exe -ef /lib/systemd/systemd ]; do
  [ $((tries += 1)) -le ${systemdExecMs / 1_000} ] && ${tools}/sleep 1 || break
done
if [ /proc/1/exe -ef /lib/systemd/systemd ]; then
  ${tools}/timeout ${systemdStartMs / 1_000} ${tools}/sh -c 'until [ -S /run/systemd/private ]; do ${tools}/sleep 0.2; done
    exec systemctl is-system-running --wait' >/dev/null 2>&1
  case $(systemctl is-system-running 2>&1) in
    running) ;;
    degraded) echo 'units of systemd have failed:' $(systemctl --failed --plain --no-legend | ${tools}/cut -d ' ' -f 1) ;;
    *) echo 'systemd has not started all units after ${systemdStartMs / 1_000} s; see systemctl list-jobs' ;;
  esac
fi`.split('\n')
