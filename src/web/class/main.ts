/**
 * The program in the jail of a class's server. It reads the certificate as a line of JSON, prints a line when it serves,
 * and ends with its standard input.
 */
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Certificate } from './certificate.ts'
import { serveHttps } from './server.ts'

// Node's own exit can hang (process/program.ts), and the jail has no native module for the system call.
const input = createInterface({ input: process.stdin }).once('close', () =>
  process.kill(process.pid, 'SIGKILL')
)
const [line] = (await once(input, 'line')) as [string]
await serveHttps(JSON.parse(line) as Certificate)
process.stdout.write('serving\n')
