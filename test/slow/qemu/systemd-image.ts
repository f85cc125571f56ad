/** Builds a container image of Debian that starts systemd, with two services that have users and files of their own. */
import { readFileSync } from 'node:fs'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { dockerArchive } from '../../images/saved-image.ts'
import { execute } from '../systems/execute.ts'
import { bootstrap, cached } from '../systems/systems.ts'

const packages = ['systemd-sysv', 'dbus', 'procps', 'iproute2', 'iputils-ping', 'libcap2-bin', 'sudo']

const addServices = readFileSync(new URL('systemd-services.sh', import.meta.url), 'utf8')

/** Returns the path of the image, an archive as `docker save` writes it. */
export async function systemdImage(): Promise<string> {
  const build = async (folder: string): Promise<void> => {
    const root = join(folder, 'root')
    const layer = join(folder, 'layer.tar')
    await bootstrap('apt', 'bookworm', packages, root)
    await execute('chroot', [root, 'sh', '-c', addServices])
    await execute('tar', ['-C', root, '--xattrs', '--numeric-owner', '-cf', layer, '.'])
    const saved = { layers: [await readFile(layer)], config: { Cmd: ['/sbin/init'] } }
    await writeFile(join(folder, 'image.tar'), await dockerArchive(saved))
    await execute('rm', ['-r', '--one-file-system', root, layer])
  }
  return join(await cached('systemd-container', [packages, addServices], build), 'image.tar')
}
