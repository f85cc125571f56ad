/** The topologies of examples/, and an exercise of a class. */
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readBeside } from '#client/input/topology-file.ts'
import type { FileAccess } from '#topology/files.ts'

export interface Example {
  readonly name: string
  readonly text: string
  readonly access: FileAccess
}

const folder = join(import.meta.dirname, '../../examples')

/** Returns access to a folder. A file that an example builds first is empty. */
function accessTo(path: string): FileAccess {
  const { readFile } = readBeside(path)
  return {
    readFile: (local) => {
      try {
        return readFile(local)
      } catch {
        return { data: new Uint8Array(), mode: 0o755 }
      }
    }
  }
}

export const lab3: Example = {
  name: 'lab3',
  access: accessTo(folder),
  text: `# Lab 3: give pc1 its address and route, and run OSPF between r1 and r2.
name: lab3
driver: netns
lans:
  office: { subnet: 10.1.0.0/24, gateway: none }
  core: { subnet: 10.0.12.0/30 }
  dmz: { subnet: 10.2.0.0/24 }
hosts:
  pc1: { lan: office, ip: none }
  web: { lan: dmz, ip: 10.2.0.10, run: httpd -h /srv, files: { /srv/index.html: "Welcome\\n" } }
routers:
  r1: { nics: [{ lan: office, ip: 10.1.0.1 }, { lan: core, ip: 10.0.12.1 }], frr: r1.conf }
  r2: { nics: [{ lan: dmz, ip: 10.2.0.1 }, { lan: core, ip: 10.0.12.2 }], frr: r2.conf }
checks:
  pc1 reaches its gateway: { from: pc1, reachable: 10.1.0.1, points: 2, deadline: 3s, hint: Give eth0 the address 10.1.0.10/24 }
  OSPF neighbours: { from: r1, ospf: r2, points: 3, deadline: 5s }
  web page: { from: pc1, reachable: web, tcp: 80, points: 5, deadline: 5s, hint: pc1 needs a default route }
`
}

export const examples: readonly Example[] = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.yaml'))
  .toSorted()
  .map((name) => ({
    name,
    text: readFileSync(join(folder, name), 'utf8'),
    access: accessTo(dirname(join(folder, name)))
  }))
  .filter(({ text }) => /^(lans|links):/m.test(text))
  .concat(lab3)
