// Runs before the program, and enables Node's cache of compiled code in ~/.cache/violin/compiled.
// Node executes the contents of the cache, so it stays off wherever another user could replace them.
const { existsSync, lstatSync, mkdirSync, realpathSync } = require('node:fs')
const { enableCompileCache } = require('node:module')
const { basename, dirname, isAbsolute, join } = require('node:path')

const user = process.geteuid()
const sticky = 0o1000

/** Returns whether only this user and root can replace a folder, or their own entries in it. Rejects links. */
function isProtected(path) {
  const stats = lstatSync(path)
  const isShared = (stats.mode & 0o022) !== 0 && (stats.mode & sticky) === 0
  if (!stats.isDirectory() || isShared || ![0, user].includes(stats.uid)) return false
  return path === '/' || isProtected(dirname(path))
}

/** Returns the real path of a protected folder, and creates at most `levels` folders for it. Throws otherwise. */
function protectedFolder(path, levels) {
  if (levels > 0 && !existsSync(path))
    mkdirSync(join(protectedFolder(dirname(path), levels - 1), basename(path)), 0o700)
  const real = realpathSync.native(path)
  if (!isProtected(real)) throw new Error(`another user can change ${real}`)
  return real
}

try {
  const caches = process.env.XDG_CACHE_HOME || join(process.env.HOME ?? '', '.cache')
  const isChosen = process.env.NODE_COMPILE_CACHE || process.env.NODE_DISABLE_COMPILE_CACHE
  if (!isChosen && isAbsolute(caches)) {
    // Three levels leave out the home itself.
    const folder = protectedFolder(join(caches, 'violin/compiled'), 3)
    // Node applies only the umask to its own folder in this one.
    if ((lstatSync(folder).mode & 0o077) === 0) enableCompileCache(folder)
  }
} catch {
  // Without the cache, a command only starts more slowly.
}
