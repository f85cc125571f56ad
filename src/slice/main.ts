/** The slice's program: one process per VIOLIN and host, started by a daemon. */
import type { DriverName } from '#core/spec/drivers.ts'
import { runProgram } from '#process/program.ts'
import type { StartMachine } from './machines/contract.ts'
import { startNetns } from './machines/netns/netns.ts'
import { startQemu } from './machines/qemu/qemu.ts'
import { startTap } from './machines/tap.ts'
import { startUml } from './machines/uml/uml.ts'
import { runSlice } from './run.ts'

const machines: Readonly<Record<DriverName, StartMachine>> = {
  uml: startUml,
  netns: startNetns,
  qemu: startQemu,
  tap: startTap
}

runProgram(() => runSlice({ machines }))
