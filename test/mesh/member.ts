/**
 * Runs a member in its own process: `member.ts SEED PORT [ID=ADDRESS…]`. Prints its id and addresses as JSON.
 * On SIGTERM it closes the mesh; if that leaves anything open, the process does not exit.
 */
import { node } from './nodes.ts'
import type { HostId } from '#core/base/ids.ts'

const [seed = 'x', port = '0', ...known] = process.argv.slice(2)
const knownPeers = known.map((entry) => {
  const [id = '', address = ''] = entry.split('=')
  return { id: id as HostId, addresses: [address] }
})
const { mesh, id } = await node(seed, {
  listen: [`/ip4/${process.env['LISTEN'] ?? '127.0.0.1'}/tcp/${port}`],
  mdns: process.env['MDNS'] === '1',
  knownPeers: () => knownPeers
})
mesh.serve('echo', { maxRequestBytes: 1024 }, async (body) => body)
mesh.on((event) => console.log(JSON.stringify(event)))
process.once('SIGTERM', () => process.stdin.destroy())
console.log(JSON.stringify({ id, addresses: mesh.addresses() }))
// Ends with the process that started it.
process.stdin.on('close', () => void mesh.close()).resume()

declare module '#mesh/protocols.ts' {
  /** The protocols that only tests serve. */
  interface Protocols extends Record<
    'break' | 'console' | 'count' | 'echo' | 'nothing' | 'refuse' | 'sink' | 'slow' | 'small' | 'take',
    ''
  > {}
}
