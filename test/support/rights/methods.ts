/** Gives each method of the API its place in the table of roles. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { reportOf } from '#core/checks/report.ts'
import { classOf } from '../../web/class/classroom.ts'
import type { Service } from '#api/contract.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { clientOf } from '../world.ts'
import {
  all,
  type Attempt,
  changeDraft,
  deleteSpare,
  denyUnless,
  jobTopology,
  otherHostOfC,
  type Scene,
  smallTopology,
  timeoutMs,
  trashedItem
} from './scene.ts'
import type { Column } from './table.ts'

/** A method with several rights has an entry for each, with a remark after its name. */
type Attempts = { readonly [M in keyof Service | `${keyof Service} ${string}`]?: Attempt }

const name = 'lab'
const violin = 'lab'
const entity = { violin, entity: 'a', timeoutMs }
const content = { hash: hash('sha256', 'text'), bytes: 4, at: 0, data: Buffer.from('text') }
const device = { violin: 'home', name: 'phone' }

/** In this order, the attempts of a column can be repeated. */
export const methodAttempts: Readonly<Record<Column, Attempts>> = {
  'see it': {
    show: ({ api }) => api.show({ name, here: true }),
    watch: ({ api }) => first(api.watch({ name })),
    stats: ({ api }) => api.stats({ name }),
    config: ({ api }) => api.config({ name }),
    wait: ({ api }) => api.wait({ name, for: 'running', timeoutMs }),
    ownership: ({ api }) => api.ownership({ name }),
    roles: ({ api }) => api.roles({ name }),
    events: ({ api }) => api.events({ violin, follow: false }),
    captureHosts: ({ api }) => first(api.captureHosts({ violin, what: { lan: 'lan1' } }))
  },
  'list checkpoints, devices': {
    checkpoints: ({ api }) => api.checkpoints({ violin }),
    devices: async ({ api }) => denyUnless((await api.devices({ violin })).length > 0),
    'changeDevice without a change': ({ api }) => api.changeDevice({ violin, name: 'tablet' })
  },
  'enter, capture': {
    'session of a machine': ({ api }) => open(api, { violin, entity: 'a', argv: ['true'] }),
    'session of a freeze': ({ api }) => open(api, { violin, entity: 'a', freeze: 'programs' }),
    'session of a capture': ({ api, adminId }) =>
      open(api, { violin, host: adminId, capture: { entity: 'a', nic: 'eth0' } }),
    logs: ({ api }) => all(api.logs({ violin, machine: 'a' })),
    machineFault: ({ api }) => api.machineFault({ violin, entity: 'b', action: 'resume' }),
    trace: ({ api }) => api.trace({ violin, from: 'a', to: 'b' }),
    async check({ api }) {
      const checks = [{ name: 'enters', kind: 'reachable', from: 'a', to: 'b' }] as const
      assert.ok((await api.check({ violin, checks })).passed)
    }
  },
  'export it': { topology: ({ api }) => api.topology({ name }) },
  attach: { attach: (scene) => attach(scene, 'lan2'), detach: (scene) => attach(scene, 'lan2') },
  'change links': {
    link: ({ api }) => api.link({ ...entity, nic: 'eth0', reset: true }),
    pathFault: ({ api }) =>
      api.pathFault({ violin, fault: { from: ['a'], to: ['b'], delay: '1ms' }, timeoutMs }),
    heal: ({ api }) => api.heal({ violin, timeoutMs })
  },
  'change, share, delete': {
    async plan({ actor }) {
      const { steps } = await clientOf(actor).plan({ yaml: smallTopology('draft') }, { folder: '/' })
      denyUnless(steps.some(({ kind }) => kind !== 'add'))
    },
    apply: (scene) => changeDraft(scene, (yaml) => clientOf(scene.actor).apply({ yaml }, { folder: '/' })),
    'attach without an offer': (scene) => attach(scene, 'lan1'),
    power: ({ api }) => api.power({ ...entity, on: true }),
    addNic: ({ api }) => api.addNic({ ...entity, lan: 'lan2' }),
    removeNic: ({ api }) => api.removeNic({ ...entity, nic: 'eth1' }),
    migrate: ({ api }) => api.migrate({ violin, lan: 'lan1' }),
    move: async (scene) =>
      all(scene.api.move({ violin, entity: 'c', to: await otherHostOfC(scene), timeoutMs })),
    jetway: ({ api }) => api.jetway({ violin, jetway: 'out', open: false, timeoutMs }),
    checkpoint: ({ api }) => api.checkpoint({ violin, name: 'saved', timeoutMs }),
    rollback: ({ api }) => api.rollback({ violin, name: 'saved', timeoutMs }),
    deleteCheckpoint: ({ api }) => api.deleteCheckpoint({ violin, name: 'saved' }),
    trash: async ({ api }) => denyUnless((await api.trash({ which: name })).items.length > 0),
    forecastTrash: ({ api }) => api.forecastTrash({ violin }),
    readTrash: async (scene) => all(scene.api.readTrash({ id: await trashedItem(scene, 'shared') })),
    restoreTrash: async (scene) =>
      all(scene.api.restoreTrash({ id: await trashedItem(scene, 'kept'), timeoutMs })),
    async emptyTrash(scene) {
      const { items } = await scene.api.emptyTrash({ which: await trashedItem(scene, 'kept') })
      denyUnless(items.length > 0)
    },
    offer: ({ api, adminId }) => api.offer({ violin, lan: 'lan2', to: adminId }),
    share: ({ api }) => api.share({ name, host: 'admin', role: 'viewer' }),
    // Of the hosts that have not joined a private network, only its owners can inspect it.
    network: ({ api }) => api.network({ name: 'home' }),
    networkRules: ({ api }) => api.networkRules({ name: 'home' }),
    explainAccess: ({ api }) =>
      api.explainAccess({ name: 'home', from: 'admin', to: 'creator', port: 'icmp' }),
    enableNetworkIpv6: ({ api }) => api.enableNetworkIpv6({ name: 'home' }),
    allowExit: ({ api }) => api.allowExit({ name: 'home', member: 'admin' }),
    addDevice: ({ api }) =>
      api.addDevice({ ...device, publicKey: Buffer.alloc(32, 8).toString('base64'), portals: ['admin'] }),
    changeDevice: ({ api }) => api.changeDevice({ ...device, portals: ['admin'] }),
    removeDevice: ({ api }) => api.removeDevice(device),
    delete: (scene) => deleteSpare(scene, () => all(scene.api.delete({ name: 'spare', timeoutMs })))
  },
  'admit, revoke': {
    invite: ({ api }) => api.invite({ expiresMs: 60_000, uses: 1, role: 'member' }),
    cancelInvite: ({ api, token }) => api.cancelInvite({ token }),
    admins: ({ api }) => api.admins({ add: 'creator' }),
    revoke: ({ api, adminId }) => api.revoke({ host: adminId }),
    refuse: ({ api, adminId }) => api.refuse({ owner: adminId, everywhere: true })
  },
  'use a host that does not lend': {
    'apply with a machine there': (scene) => applyJob(scene, jobTopology('closed')),
    'apply with a vSwitch there': (scene) => applyJob(scene, jobTopology('admin', 'closed'))
  },
  'use the mesh': {
    ping: async ({ api }) => denyUnless((await api.ping({ host: 'admin' })).path !== 'none'),
    pullImage: ({ api }) => api.pullImage({ image: 'small', from: 'admin' }),
    removeImage: ({ api }) => api.removeImage({ image: 'small' }),
    joinNetwork: ({ api }) => api.joinNetwork({ name: 'open' }),
    openPortal: ({ api }) => api.openPortal({ violin: 'open' }),
    closePortal: ({ api }) => api.closePortal({ violin: 'open' }),
    useExit: ({ api }) => api.useExit({ name: 'open' }),
    stopExit: async ({ api }) => {
      const { use } = await api.exit({})
      await all(api.stopExit({}))
      denyUnless(use !== null)
    },
    offerExit: ({ api }) => api.offerExit({ name: 'open', undo: true }),
    leaveNetwork: ({ api }) => api.leaveNetwork({ name: 'open' })
  },
  'own VIOLINs': {
    async createNetwork({ api }) {
      await all(api.createNetwork({ name: 'own' }))
      await all(api.leaveNetwork({ name: 'own' }))
    },
    ...withoutFields('finishJoin')
  },
  'own host': {
    volumes: ({ api }) => api.volumes({}),
    checkBinds: ({ api }) => api.checkBinds({ folders: [] }),
    removeVolumes: ({ api }) => all(api.removeVolumes({ violin: 'none' })),
    ...withoutFields('about', 'folder', 'hosts', 'checkNetwork', 'invites', 'reloadSettings'),
    ...withoutFields('storedState', 'restoredViolins', 'list', 'images', 'networks', 'exit', 'firewalls'),
    connections: ({ api }) => api.connections({ hosts: [] }),
    rename: ({ api }) => api.rename({ name: 'actor' }),
    ...withoutFields('checkPages', 'problems'),
    servePages: ({ api }) => api.servePages({ name: 'none', settings: null }),
    drain: ({ api }) => api.drain({ off: true, timeoutMs }),
    previewSetting: ({ api }) => api.previewSetting({ name: 'vms', value: '1' }),
    choosePorts: ({ api }) => api.choosePorts({ name: 'own', ports: [] }),
    missingFiles: ({ api }) => api.missingFiles({ hashes: [content.hash] }),
    putClass: ({ api }) => api.putClass({ content: classOf(['Ada']) }),
    addClassResult: ({ api }) => {
      const result = { kind: 'check', atMs: 0, version: 0, report: reportOf('', []), note: '' } as const
      return api.addClassResult({ name: 'ospf', student: 'ada', result, work: [] })
    },
    removeStudents: ({ api }) => api.removeStudents({ name: 'ospf', students: ['ada'] }),
    putFiles: ({ api }) => api.putFiles({ parts: [content] }),
    setJetwayPermission: async ({ api }) =>
      api.setJetwayPermission({ owner: (await api.about({})).id, undo: true })
  }
}

/** These change the role of the calling host. The test takes and ends the roles with them. */
export const roleMethods: readonly (keyof Service)[] = ['answerRole', 'succeed', 'leave']

function withoutFields(...methods: readonly (keyof Service)[]): Attempts {
  return Object.fromEntries(methods.map((one) => [one, ({ api }: Scene) => api[one]({} as never)]))
}

export function methodsIn(column: Column): (keyof Service)[] {
  return Object.keys(methodAttempts[column]).map((title) => title.split(' ')[0] as keyof Service)
}

async function applyJob({ actor, api }: Scene, yaml: string): Promise<void> {
  try {
    await clientOf(actor).apply({ yaml }, { folder: '/' })
  } finally {
    if ((await api.list({})).some((row) => row.name === 'job'))
      await all(api.delete({ name: 'job', timeoutMs }))
  }
}

async function first(rows: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of rows) break
}

/** Waits for the first frame of a session, and throws it if it is a failure. */
async function open(api: Service, request: Parameters<Service['session']>[0]): Promise<void> {
  const decoder = new SessionDecoder()
  for await (const chunk of await api.session(request)) {
    const [frame] = decoder.push(chunk as Buffer)
    if (frame?.type === sessionFrameType.failed) throw new Error(Buffer.from(frame.payload).toString())
    if (frame !== undefined) return
  }
  assert.fail('the session ended without a frame')
}

async function attach({ api }: Scene, lan: string): Promise<void> {
  for await (const { kind } of api.attach({ violin, lan }))
    if (kind === 'attached') await api.detach({ violin, lan })
}
