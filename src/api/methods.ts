/**
 * The methods of the API on the socket, from which server and client are built. The schemas are in requests.ts, because
 * building them would delay the start of every command.
 */
import type { ErrorData } from '#core/base/errors.ts'
import type { Service } from './contract.ts'

/** Methods that are plain requests; `session` is an upgraded connection instead. */
export type Method = Exclude<keyof Service, 'session'>
export type Request<M extends Method> = Parameters<Service[M]>[0]

type AnswerKind<M extends Method> = ReturnType<Service[M]> extends AsyncIterable<unknown> ? 'stream' : 'value'

/** Longest request body, bytes: a topology with all of its files, in JSON. */
export const maxBodyBytes: number = 16 * 1024 * 1024

/** Largest content of a recovery file, as JSON. Classes take up to 192 MiB of it. */
export const maxRecoveryBytes: number = 256 * 1024 * 1024

/** Returns the longest request body of a method, bytes. */
export function bodyLimitOf(method: Method): number {
  return method === 'succeed' ? maxRecoveryBytes + maxBodyBytes : maxBodyBytes
}

/** Whether each method answers with a single value or with a stream of rows. */
export const methods: { readonly [M in Method]: AnswerKind<M> } = {
  about: 'value',
  folder: 'value',
  problems: 'value',
  hosts: 'value',
  connections: 'value',
  checkNetwork: 'value',
  ping: 'value',
  invite: 'value',
  finishJoin: 'value',
  cancelInvite: 'value',
  invites: 'value',
  admins: 'value',
  revoke: 'value',
  refuse: 'value',
  previewSetting: 'value',
  reloadSettings: 'value',
  storedState: 'value',
  succeed: 'value',
  restoredViolins: 'value',
  missingFiles: 'value',
  putFiles: 'value',
  choosePorts: 'value',
  plan: 'value',
  apply: 'stream',
  topology: 'value',
  list: 'value',
  show: 'value',
  watch: 'stream',
  stats: 'value',
  config: 'value',
  wait: 'value',
  delete: 'stream',
  checkpoint: 'stream',
  checkpoints: 'value',
  deleteCheckpoint: 'stream',
  rollback: 'stream',
  volumes: 'value',
  checkBinds: 'value',
  removeVolumes: 'stream',
  trash: 'value',
  forecastTrash: 'value',
  emptyTrash: 'value',
  restoreTrash: 'stream',
  readTrash: 'stream',
  putClass: 'value',
  addClassResult: 'value',
  removeStudents: 'value',
  migrate: 'value',
  move: 'stream',
  addNic: 'stream',
  removeNic: 'stream',
  images: 'value',
  pullImage: 'stream',
  removeImage: 'value',
  jetway: 'stream',
  setJetwayPermission: 'value',
  attach: 'stream',
  networks: 'value',
  network: 'value',
  networkRules: 'value',
  explainAccess: 'value',
  createNetwork: 'stream',
  joinNetwork: 'stream',
  leaveNetwork: 'stream',
  enableNetworkIpv6: 'stream',
  addDevice: 'stream',
  changeDevice: 'stream',
  removeDevice: 'stream',
  devices: 'value',
  openPortal: 'stream',
  closePortal: 'stream',
  firewalls: 'value',
  servePages: 'value',
  checkPages: 'value',
  exit: 'value',
  useExit: 'stream',
  stopExit: 'stream',
  offerExit: 'stream',
  allowExit: 'stream',
  rename: 'stream',
  offer: 'stream',
  share: 'stream',
  answerRole: 'stream',
  ownership: 'value',
  roles: 'value',
  detach: 'value',
  power: 'value',
  machineFault: 'value',
  link: 'value',
  pathFault: 'value',
  heal: 'value',
  drain: 'stream',
  events: 'stream',
  logs: 'stream',
  leave: 'stream',
  trace: 'value',
  check: 'value',
  captureHosts: 'stream'
}

/** Names of methods in requests where they differ, because earlier releases use these names. */
const wireNames: Partial<Record<Method, string>> = {
  setJetwayPermission: 'letJetways',
  captureHosts: 'whereabouts'
}

/** Returns the HTTP path of a method. */
export function methodPath(method: Method): string {
  return `/${wireNames[method] ?? method}`
}

/** Returns a request or an answer as JSON, with bytes in base64. */
export function encodeBody(body: unknown): string {
  // `this` contains the original value: the toJSON of a Buffer has already replaced `value`.
  return JSON.stringify(body, function (this: Record<string, unknown>, key, value: unknown) {
    const raw = this[key]
    return raw instanceof Uint8Array ? Buffer.from(raw).toString('base64') : value
  })
}

/** Returns the error for a request that exceeds {@link maxBodyBytes}. */
export function tooLarge(): ErrorData {
  return {
    code: 'too-large',
    message: `a request is larger than ${maxBodyBytes / 2 ** 20} MiB`,
    remedy: 'make the topology or its files smaller'
  }
}

/** Protocol name of the HTTP upgrade that turns a connection into a session. */
export const sessionUpgrade = 'violin-session'
