/** Runs the control plane of one host in its own process, which a test can kill or stall. Argument: its folder. */
import { startHost } from '../../daemon/hosts.ts'

const [dir] = process.argv.slice(2) as [string]
const { mesh } = await startHost(dir)
process.stdout.write(`${mesh.self}\n`)
