/** Finds the folder of a host, and connects to its daemon. */
import { join, resolve } from 'node:path'
import { type AdaptTopology, connectApi } from '#api/client.ts'
import type { Service } from '#api/contract.ts'
import { defaultTimeouts } from '#api/response-timeouts.ts'
import { daemonRemedies, defaultDir } from './systemd.ts'

export interface Host {
  /** Folder of the host. */
  readonly dir: string
  /** The daemon of that folder; its methods throw `not-running` if none runs. */
  readonly service: Service
  /** It is the host of a test, which must change no file of a lab. */
  readonly isTemporary?: boolean
}

/** Returns the absolute folder of a host; absent or empty: that of this user's host. */
export function hostDir(dir: string | undefined): string {
  return resolve(dir === undefined || dir === '' ? defaultDir() : dir)
}

/** Returns the daemon of a folder. `onSilent` is called when an answer is late. */
export function serviceOf(dir: string, onSilent?: (text: string) => void, adapt?: AdaptTopology): Service {
  return connectApi(join(dir, 'api.sock'), onSilent, defaultTimeouts, () => daemonRemedies(dir), adapt)
}
