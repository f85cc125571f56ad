import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { TreeBuilder } from '#images/container/tree-builder.ts'
import { applyInstallScripts } from '#images/debian/install-scripts.ts'
import { nodeAt, ofRoot } from '#images/layers/tree.ts'

const files = {
  '/etc/web/available/default': 'site',
  '/etc/web/own.conf': 'own',
  '/usr/share/web/index.html': 'page',
  '/etc/apache2/mods-available/deflate.load': '# Depends: filter\n',
  '/etc/apache2/mods-available/deflate.conf': '',
  '/etc/apache2/mods-available/filter.load': '',
  '/etc/init.d/web': '',
  '/usr/lib/systemd/system/web.service': '[Install]\nAlias=httpd.service\n'
}
const script = `ln -s /etc/web/available/default /etc/web/enabled/default
cp /usr/share/web/index.html /var/www/index.html
ucf --debconf-ok /usr/share/web/index.html /etc/web/own.conf
cp /etc/web/own.conf /etc/web/backup
for module in deflate absent; do a2enmod -q $module; done
mkdir -p /var/lib/web /var/lib/broken/below`

test('scripts add links, default files and folders, and replace nothing', async (context) => {
  const contents = await mkdtemp(join(tmpdir(), 'scripts-'))
  context.after(() => rm(contents, { recursive: true }))
  const tree = new TreeBuilder()
  for (const [index, [path, text]] of Object.entries(files).entries()) {
    const source = join(contents, String(index))
    await writeFile(source, text)
    tree.add(path, { kind: 'file', attributes: ofRoot(0o644), source, at: 0, bytes: text.length })
  }
  tree.add('/var/lib/broken', { kind: 'link', attributes: ofRoot(0o777), target: '/absent' })
  assert.deepEqual((await applyInstallScripts(tree, [script])).folders, ['/var/lib/web'])
  for (const [path, expected] of Object.entries({
    '/etc/web/enabled/default': '../available/default',
    '/var/www/index.html': 'page',
    '/etc/web/own.conf': 'own',
    '/etc/web/backup': null,
    '/etc/apache2/mods-enabled/deflate.conf': '../mods-available/deflate.conf',
    '/etc/apache2/mods-enabled/filter.load': '../mods-available/filter.load',
    '/etc/apache2/mods-enabled/absent.load': null,
    '/etc/init.d/httpd': 'web'
  })) {
    const node = nodeAt(tree.root, path)
    const found =
      node?.kind === 'file' ? await readFile(node.source, 'utf8') : node?.kind === 'link' ? node.target : node
    assert.equal(found, expected, path)
  }
})
