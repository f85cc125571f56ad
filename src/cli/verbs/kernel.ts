import { buildRouteMap, type RouteMap } from '@stricli/core'
import { printJson, printLine } from '#terminal/print.ts'
import { defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { runDaemonTask } from '#client/base/program.ts'
import { jsonFlag } from '../base/flags.ts'

const build = defineCommand({
  docs: {
    brief: "Build a fast kernel from Debian's newest source",
    fullDescription:
      'Machines that start on this host from then on use it. Programs run faster, but each of them can become root in its machine. It has netem, WireGuard, VXLAN, MPLS, VRF, nftables, and multicast routing for IPv4 and IPv6. ' +
      'The build takes some minutes; after an interruption the next one continues. Other hosts fetch the kernel with `violin image pull kernel`; `violin image remove kernel` returns to the default kernel.'
  },
  flags: jsonFlag,
  async func({ json }) {
    const built = await runDaemonTask('kernel', this.dir, {})
    if (json === true) return printJson(built)
    printLine(
      `built Linux ${built.release} (${built.hash.slice(0, 12)}) in ${built.seconds} s: machines that start from now on use it`
    )
  }
})

export const kernel: RouteMap<Context> = buildRouteMap({
  routes: { build },
  docs: { brief: 'Kernel of virtual machines' }
})
