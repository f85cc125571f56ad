/**
 * Builds dist/: one file per program in one folder, so that programs find each other, the
 * scripts of guests, the manual, the types of the library, and the licences of dependencies.
 * Native modules stay in node_modules.
 * Run by `npm run build`.
 */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { globSync } from 'node:fs'
import { chmod, cp, glob, mkdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { basename, dirname, join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build, type BuildOptions, type Plugin } from 'esbuild'
import { nativeModules } from '#process/native-modules.ts'
import { readShellFile } from '#process/shell-file.ts'
import { writeDeclarations } from './declarations.ts'
import { writeSite } from './site.ts'
import { thirdPartyOf } from './third-party.ts'

const root = resolve(import.meta.dirname, '..')
const out = join(root, 'dist')

/** Source of each program, by its name in dist/. */
const programs = {
  violin: 'src/cli/launch.ts',
  daemon: 'src/daemon/launch.ts',
  slice: 'src/slice/main.ts',
  'port-mapper': 'src/daemon/nat/port-mapper.ts',
  'relay-worker': 'src/daemon/relay/relay-worker.ts',
  'task-worker': 'src/daemon/records/task-worker.ts',
  'forwarder-worker': 'src/slice/forwarder-worker.ts',
  'console-worker': 'src/slice/vhost/console-worker.ts',
  lab: 'src/test-mesh/main.ts',
  'lab-folder': 'src/client/lab-folder/main.ts',
  'class-server': 'src/web/class/main.ts',
  'class-service': 'src/web/class/service.ts',
  'guest-tree': 'src/process/trees/main.ts',
  signature: 'src/images/debian/archive/signature.ts',
  library: 'src/library/index.ts'
} as const

/** The bundles that the entry points of these programs run (src/process/cached-bundle.ts). */
const cachedBundles = { commands: 'src/cli/main.ts', 'daemon-main': 'src/daemon/main.ts' } as const

/**
 * Loads a module of Node when the code first reads one of its exports. An `import` would load all of them at the start of
 * every command, and read all their exports. The export WebSocket of `http` alone loads Node's whole fetch library.
 */
const lazyBuiltIns: Plugin = {
  name: 'lazy-built-ins',
  setup(builder) {
    builder.onResolve({ filter: /^(node:)?[a-z_/]+$/ }, ({ path, kind }) =>
      kind === 'import-statement' && isBuiltin(path)
        ? { path: path.replace(/^node:/, ''), namespace: 'built-in' }
        : null
    )
    builder.onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => {
      const builtIn = `process.getBuiltinModule('node:${path}')`
      // Classes and `process` must be the originals.
      const isPlain = Object.getPrototypeOf(process.getBuiltinModule(path)) === Object.prototype
      return { contents: `module.exports = ${isPlain ? lazyView(builtIn) : builtIn}` }
    })
  }
}

/** Returns the code of an object that copies each property of a module when it is first read. */
function lazyView(module: string): string {
  return `Object.create(new Proxy({}, {
    get: (_, name, view) => Object.defineProperty(view, name, { value: ${module}[name], writable: true })[name]
  }))`
}

/** Bundled CommonJS packages load modules of Node by `require`. */
const banner = `import { createRequire as $createRequire } from 'node:module'
const require = $createRequire(import.meta.url)`

/** Replaces a text in a file of a library. The build fails if the library no longer has that text. */
function patch(file: RegExp, before: string, after: string): Plugin {
  return {
    name: 'patch',
    setup(builder) {
      builder.onLoad({ filter: file }, async ({ path }) => {
        const source = await readFile(path, 'utf8')
        if (!source.includes(before)) throw new Error(`${path} no longer has ${before}`)
        return { contents: source.replace(before, after) }
      })
    }
  }
}

/** Puts the version of a library, which it reads from its package.json at run time, into the bundle. */
const ssdpVersion = patch(
  /@achingbrain\/ssdp\/dist\/src\/ssdp\.js$/,
  "req('../../package.json')",
  "require('../../package.json')"
)

/** Noise throws and catches an error after each message. A new one with its stack trace costs 6 % of a waiting daemon. */
const noiseEndOfData = patch(
  /@libp2p\/noise\/dist\/src\/encoder\.js$/,
  "throw RangeError('Could not decode int16BE')",
  "throw (uint16BEDecode.endOfData ??= RangeError('Could not decode int16BE'))"
)

/** Replaces each call of `readShellFile` by its result. */
const shellFiles: Plugin = {
  name: 'shell-files',
  setup(builder) {
    const folders = globSync('src/**/*.sh', { cwd: root }).map(dirname)
    builder.onLoad({ filter: new RegExp(`/(${folders.join('|')})/[^/]+\\.ts$`) }, async ({ path }) => {
      const source = await readFile(path, 'utf8')
      const contents = source.replaceAll(
        /readShellFile\('([\w-]+\.sh)', import\.meta\.url\)/g,
        (_, name: string) => JSON.stringify(readShellFile(name, pathToFileURL(path).href))
      )
      return { contents, loader: 'ts' }
    })
  }
}

const options: BuildOptions = {
  bundle: true,
  format: 'esm',
  platform: 'node',
  target: 'node26',
  minifySyntax: true,
  minifyWhitespace: true,
  // Node prints the line that threw an uncaught error, also in a user's program that calls the library.
  lineLimit: 200,
  // Keeps names, for readable stack traces in bug reports.
  minifyIdentifiers: false,
  keepNames: false,
  legalComments: 'none',
  external: [...nativeModules],
  plugins: [lazyBuiltIns, shellFiles, ssdpVersion, noiseEndOfData],
  banner: { js: banner },
  define: { violinCommit: JSON.stringify(commit()) },
  logLevel: 'warning'
}

/** Replaces a module by the values of its exports. It is bundled first, so that it knows the commit. */
function evaluated(file: RegExp): Plugin {
  return {
    name: 'evaluated',
    setup(builder) {
      builder.onLoad({ filter: file }, async ({ path }) => {
        const outfile = join(out, `evaluated-${process.pid}.js`)
        await build({ ...options, entryPoints: [path], outfile })
        const values = (await import(pathToFileURL(outfile).href).finally(() => rm(outfile))) as object
        const lines = Object.entries(values).map(
          ([name, value]) => `export const ${name} = ${JSON.stringify(value)}`
        )
        return { contents: lines.join('\n') }
      })
    }
  }
}

async function bundle(): Promise<void> {
  const started = performance.now()
  const entryPoints = Object.fromEntries(
    Object.entries(programs).map(([name, source]) => [name, join(root, source)])
  )
  await mkdir(out, { recursive: true })
  // Replaces one file at a time, because a daemon may start a program from this folder meanwhile.
  for (const folder of ['guest', 'man', 'types'])
    await rm(join(out, folder), { recursive: true, force: true })
  const cached = await bundleForCache()
  const { metafile } = await build({ ...options, entryPoints, outdir: out, metafile: true })
  const pages = await Promise.all([bundleDashboard(), writeSite(join(out, 'site'))])
  const thirdParty = thirdPartyOf(root, [...Object.keys(metafile.inputs), ...cached, ...pages.flat()])
  await writeFile(join(out, 'third-party.json'), `${JSON.stringify(thirdParty, null, 2)}\n`)
  await cp(join(root, 'src/guest'), join(out, 'guest'), { recursive: true })
  for await (const library of glob('src/**/*.so', { cwd: root })) {
    await cp(join(root, library), join(out, basename(library)))
    // The users of slices start some of them, whatever the umask of the checkout.
    await chmod(join(out, basename(library)), 0o755)
  }
  const sizes = await Promise.all(
    Object.keys({ ...programs, ...cachedBundles }).map(
      async (name) => (await stat(join(out, `${name}.js`))).size
    )
  )
  writeManual()
  await writeDeclarations(root, programs.library, join(out, 'types'))
  const kilobytes = Math.round(sizes.reduce((sum, size) => sum + size, 0) / 1024)
  process.stdout.write(
    `dist/: ${sizes.length} programs, ${kilobytes} KiB, in ${Math.round(performance.now() - started)} ms\n`
  )
}

/** Writes each bundle as one function, followed by its digest. Returns the files that are in them. */
async function bundleForCache(): Promise<string[]> {
  const { metafile, outputFiles } = await build({
    ...options,
    format: 'cjs',
    banner: { js: "(function (require, $meta) { 'use strict';" },
    footer: { js: '})' },
    define: { ...options.define, 'import.meta': '$meta' },
    plugins: [...(options.plugins ?? []), evaluated(/\/src\/cli\/summary\.ts$/)],
    absWorkingDir: root,
    entryPoints: cachedBundles,
    outdir: out,
    write: false,
    metafile: true
  })
  for (const { path, text } of outputFiles) await writeFile(path, `${text}// ${hash('sha256', text)}`)
  return Object.keys(metafile.inputs)
}

/** Makes the pages of `violin ui` and `violin class serve`; returns the files that are in them. */
async function bundleDashboard(): Promise<string[]> {
  const source = join(root, 'src/dashboard')
  const folder = join(out, 'dashboard')
  const page = {
    bundle: true,
    target: 'es2022',
    minify: true,
    legalComments: 'none',
    jsx: 'automatic',
    jsxImportSource: 'preact',
    alias: { 'csv-parse/sync': 'csv-parse/browser/esm/sync' },
    outdir: folder,
    metafile: true,
    logLevel: 'warning'
  } as const
  const entryPoints = ['app.tsx', 'app.css', 'class.tsx', 'class.css', 'terminal.ts', 'terminal.css'].map(
    (name) => join(source, name)
  )
  const { metafile } = await build({ ...page, format: 'iife', entryPoints })
  // The page imports the editor when it is first needed.
  const editor = await build({ ...page, format: 'esm', entryPoints: [join(source, 'editor.ts')] })
  for (const name of ['index.html', 'class.html', 'terminal.html', 'icon.svg'])
    await cp(join(source, name), join(folder, name))
  return [...Object.keys(metafile.inputs), ...Object.keys(editor.metafile.inputs)]
}

function writeManual(): void {
  execFileSync(process.execPath, [join(root, 'tools/manual.ts'), join(out, 'man')])
}

/** Returns the commit of the sources; a build without a repository reads it from VIOLIN_COMMIT. */
function commit(): string {
  const given = process.env['VIOLIN_COMMIT']
  if (given !== undefined) return given
  try {
    const stdio = ['ignore', 'pipe', 'ignore'] as const
    return execFileSync('git', ['rev-parse', '--short=12', 'HEAD'], { cwd: root, stdio: [...stdio] })
      .toString()
      .trim()
  } catch {
    return 'unknown'
  }
}

await bundle()
