/** Answers that the dashboard and the pages of a class share: bundled files with their policies, and refusals. */
import { readFile } from 'node:fs/promises'
import type { ServerResponse } from 'node:http'
import { extname } from 'node:path'
import type { Duplex } from 'node:stream'

const pagePolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "connect-src 'self'",
  "img-src 'self' data:",
  "frame-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'"
].join('; ')
/**
 * The terminal creates styles at run time, so its policy must allow inline styles. In return, its page cannot access
 * the network or the dashboard.
 */
const terminalPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'self'",
  'sandbox allow-scripts'
].join('; ')

const types: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
  '.png': 'image/png'
}

/** The files that every page with consoles needs. */
export const sharedFiles: readonly string[] = ['icon.svg', 'terminal.html', 'terminal.js', 'terminal.css']

/** Sends a file of the bundled pages if `files` lists it. */
export async function sendFile(
  response: ServerResponse,
  files: readonly string[],
  name: string
): Promise<void> {
  if (!files.includes(name)) return refuse(response, 404, 'no such page')
  return send(response, `dashboard/${name}`, name.startsWith('terminal.') ? terminalPolicy : pagePolicy)
}

/** Sends a file of the manual's site. */
export async function sendManual(response: ServerResponse, path: string): Promise<void> {
  if (!path.split('/').every((name) => /^\w[\w.-]*$/.test(name))) return refuse(response, 404, 'no such page')
  return send(response, `site/${path}`, pagePolicy)
}

/** `path` is relative to the folder of the bundles. */
async function send(response: ServerResponse, path: string, policy: string): Promise<void> {
  const bundles = new URL(import.meta.url.endsWith('.ts') ? '../../../dist/' : './', import.meta.url)
  const content = await readFile(new URL(path, bundles)).catch(() => null)
  if (content === null) return refuse(response, 404, 'no such page')
  response.setHeader('content-type', types[extname(path)] ?? 'text/plain; charset=utf-8')
  response.setHeader('content-security-policy', policy)
  response.setHeader('x-content-type-options', 'nosniff').setHeader('referrer-policy', 'no-referrer')
  // A later release serves other files under the same names.
  response.setHeader('cache-control', 'no-cache')
  response.end(content)
}

export function refuse(response: ServerResponse, status: number, message: string, remedy?: string): void {
  response.writeHead(status, { 'content-type': 'application/json', connection: 'close' })
  response.end(JSON.stringify({ error: { message, remedy } }))
}

export function refuseUpgrade(socket: Duplex): void {
  // The HTTP server has removed its own listener, so a reset would end the process.
  socket.on('error', () => socket.destroy())
  socket.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n', () => socket.destroy())
}
