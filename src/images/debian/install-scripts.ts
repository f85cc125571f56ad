/**
 * Adds the links, default files and folders that the installation scripts of packages would create. The scripts are only
 * read: running them would need root, or namespaces that an ordinary user can lack.
 */
import { copyFile, readFile } from 'node:fs/promises'
import { basename, dirname, relative } from 'node:path'
import { alternativesIn, chosenLinks } from '#core/debian/alternatives.ts'
import { callsIn, isPlainPath } from '#core/debian/install-script.ts'
import { type ServiceNeeds, serviceNeedsOf } from '#core/debian/service-needs.ts'
import type { TreeBuilder } from '../container/tree-builder.ts'
import { nodeAt, ofRoot, resolve } from '../layers/tree.ts'

/** The commands that enable parts of Apache's configuration, with the folders and the endings of these parts. */
const apacheParts = [
  { command: 'a2enmod', folder: '/etc/apache2/mods', endings: ['load', 'conf'] },
  { command: 'a2enconf', folder: '/etc/apache2/conf', endings: ['conf'] },
  { command: 'a2ensite', folder: '/etc/apache2/sites', endings: ['conf'] }
] as const

/** As in Debian, nothing replaces a file of a package. Returns the needs of the services, with folders that a machine can have. */
export async function applyInstallScripts(
  tree: TreeBuilder,
  scripts: readonly string[]
): Promise<ServiceNeeds> {
  const needs = serviceNeedsOf({
    scripts,
    sysusers: (await textsIn(tree, '/usr/lib/sysusers.d')).join('\n'),
    tmpfiles: (await textsIn(tree, '/usr/lib/tmpfiles.d')).join('\n'),
    units: await textsIn(tree, '/usr/lib/systemd/system')
  })
  for (const path of needs.folders) if (isFree(tree, path)) tree.addFolder(path, ofRoot(0o755))
  const isFolder = (path: string): boolean => nodeAt(tree.root, path)?.kind === 'folder'
  addAlternatives(tree, scripts)
  await addDefaultFiles(tree, scripts)
  await enableApacheParts(tree, scripts)
  await addServiceAliases(tree)
  return {
    ...needs,
    folders: needs.folders.filter(isFolder),
    writers: new Map([...needs.writers].filter(([path]) => isFolder(path)))
  }
}

/** Links the usual names, such as `vim` and `libblas.so.3`. */
function addAlternatives(tree: TreeBuilder, scripts: readonly string[]): void {
  const offered = scripts.flatMap(alternativesIn).filter(({ target }) => exists(tree, target))
  for (const { link, target } of chosenLinks(offered)) addLink(tree, link, target)
}

/** Copies and links the default configurations and pages, such as the default site of nginx. */
async function addDefaultFiles(tree: TreeBuilder, scripts: readonly string[]): Promise<void> {
  const pairsOf = (names: string): (readonly [string, string])[] =>
    scripts
      .flatMap((script) => callsIn(script, names))
      .map((words) => words.filter((word) => !word.startsWith('-')))
      .flatMap(([from = '', to = '', ...more]) =>
        more.length === 0 && isPlainPath(to) && /^\/(?:etc|var\/www)\//.test(to) ? [[from, to] as const] : []
      )
  let count = 0
  for (const [from, to] of pairsOf('cp|ucf')) {
    // Other sources are backups of an upgrade.
    const node = from.startsWith('/usr/share/') && exists(tree, from) ? nodeAt(tree.root, from) : null
    if (node?.kind !== 'file' || !isFree(tree, to)) continue
    // A later step can edit the copy.
    const source = `${node.source}-copy-${count++}`
    await copyFile(node.source, source)
    tree.add(to, { ...node, source })
  }
  for (const [target, path] of pairsOf('ln')) addLink(tree, path, target)
}

async function enableApacheParts(tree: TreeBuilder, scripts: readonly string[]): Promise<void> {
  for (const { command, folder, endings } of apacheParts) {
    const names = new Set(scripts.flatMap((script) => callsIn(script, command)).flat())
    // The loop reaches the dependencies that it adds.
    for (const name of names)
      for (const file of endings.map((ending) => `${name}.${ending}`)) {
        const available = `${folder}-available/${file}`
        addLink(tree, `${folder}-enabled/${file}`, available)
        const needed = /^# Depends:(.*)/m.exec(await textOf(tree, available))?.[1]?.match(/\w+/g) ?? []
        for (const one of needed) names.add(one)
      }
  }
}

/** Gives init scripts the other names of their units, such as `bind9` for `named`. */
async function addServiceAliases(tree: TreeBuilder): Promise<void> {
  for (const name of namesIn(tree, '/etc/init.d')) {
    const unit = await textOf(tree, `/usr/lib/systemd/system/${name}.service`)
    for (const [, alias] of unit.matchAll(/^Alias=([\w-]+)\.service$/gm))
      addLink(tree, `/etc/init.d/${alias}`, `/etc/init.d/${name}`)
  }
}

function addLink(tree: TreeBuilder, path: string, target: string): void {
  if (!exists(tree, target) || !isFree(tree, path)) return
  const [from, to] = [path, target].map((one) => resolve(tree.root, dirname(one))?.path ?? dirname(one))
  // The build would follow an absolute link to a file of the host.
  const fromLink = relative(`/${from}`, `/${to}/${basename(target)}`)
  tree.add(path, { kind: 'link', attributes: ofRoot(0o777), target: fromLink })
}

function isResolved(path: string): boolean {
  return path.startsWith('/') && !/\$|`|\/\.\.(\/|$)/.test(path)
}

function exists(tree: TreeBuilder, path: string): boolean {
  return isResolved(path) && nodeAt(tree.root, path) !== null
}

/** Returns whether a path is missing, and no file or broken link is in the place of one of its folders. */
function isFree(tree: TreeBuilder, path: string): boolean {
  if (!isResolved(path) || exists(tree, path)) return false
  const parent = dirname(path)
  return parent === '/' || resolve(tree.root, parent)?.node.kind === 'folder' || isFree(tree, parent)
}

function namesIn(tree: TreeBuilder, folder: string): string[] {
  const node = resolve(tree.root, folder)?.node
  return node?.kind === 'folder' ? [...node.children.keys()] : []
}

/** Returns an empty text for a missing file. */
async function textOf(tree: TreeBuilder, path: string): Promise<string> {
  const node = isResolved(path) ? resolve(tree.root, path)?.node : undefined
  return node?.kind === 'file' ? readFile(node.source, 'utf8') : ''
}

function textsIn(tree: TreeBuilder, folder: string): Promise<string[]> {
  return Promise.all(namesIn(tree, folder).map((name) => textOf(tree, `${folder}/${name}`)))
}
