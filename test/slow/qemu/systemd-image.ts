/** Builds a container image of Debian that starts systemd, with two services that have users and files of their own. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { dockerArchive } from '../../images/saved-image.ts'
import { execute } from '../systems/execute.ts'
import { bootstrap, cached } from '../systems/systems.ts'

const packages = ['systemd-sysv', 'dbus', 'procps', 'iproute2', 'iputils-ping', 'libcap2-bin', 'sudo']

/** Each service notes at its start whether it can read each secret, and notes its stop. */
const addServices = String.raw`set -e
cat >/usr/local/bin/serve <<'END'
#!/bin/sh
trap 'echo stopped >>log; exit' TERM
for user in alice bob; do cat /srv/$user/secret || echo "no secret of $user"; done >>log
systemd-notify --ready
sleep infinity &
wait
END
chmod 755 /usr/local/bin/serve
for user in alice bob; do
  useradd --system --home-dir /srv/$user $user
  (umask 77 && mkdir /srv/$user && echo "secret of $user" >/srv/$user/secret)
  chown -R $user: /srv/$user
  cat >/etc/systemd/system/$user.service <<END
[Service]
Type=notify
NotifyAccess=all
User=$user
WorkingDirectory=~
ExecStart=/usr/local/bin/serve
[Install]
WantedBy=multi-user.target
END
  systemctl enable $user
done
echo 'alice ALL=NOPASSWD: /usr/bin/id' >/etc/sudoers.d/alice
: >/etc/machine-id`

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
