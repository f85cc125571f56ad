import type { FramePing, HostPing } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { printJson, printLine } from '#terminal/print.ts'
import { milliseconds } from '#terminal/table.ts'
import { type Command, defineCommand } from '../base/command.ts'
import type { Context } from '../base/context.ts'
import { describeFigures, entitySteps } from '../base/entity-path.ts'
import { resolvePart, type Target } from '#client/input/names.ts'
import { entityArgument, jsonFlag, memberArgument } from '../base/flags.ts'

export const ping: Command = defineCommand({
  docs: {
    brief: 'Send a frame to another host or to a machine, and show its path',
    customUsage: ['[--json] HOST', '[--json] NAME/MACHINE'],
    fullDescription:
      'For a host, sends a frame in each VIOLIN in which both hosts have a port on one vLAN. Access rules treat it as ICMP. If no frame can be sent, the connection of the daemons decides. For a machine, also shows its state, and the path from each vNIC to the vSwitch. If a step fails, it is named, and the exit status is not 0.'
  },
  flags: jsonFlag,
  positional: [
    {
      parse: String,
      placeholder: 'HOST|NAME/MACHINE',
      brief: 'Name or id of a member, or a machine of a VIOLIN',
      async proposeCompletions(this: Context) {
        const [members, entities] = await Promise.all([
          memberArgument.proposeCompletions.call(this),
          entityArgument.proposeCompletions.call(this)
        ])
        return [...members, ...entities]
      }
    }
  ],
  async func({ json }, target) {
    if (target.includes('/')) return pingEntity(this, await resolvePart(this.service, target), json === true)
    let answer: HostPing
    try {
      answer = await this.service.ping({ host: target })
    } catch (error: unknown) {
      const isUnknown = error instanceof ViolinError && error.code === 'unknown-host'
      const entity = isUnknown ? await resolvePart(this.service, target).catch(() => null) : null
      if (entity === null) throw error
      return pingEntity(this, entity, json === true)
    }
    if (json === true) printJson(answer)
    else printHostPing(answer)
    const error = pingError(answer)
    if (error !== null) throw error
  }
})

function printHostPing(answer: HostPing): void {
  const { frames, path } = answer
  if (path !== 'none' || frames.length > 0) printLine(describeConnection(answer))
  if (path !== 'none' && frames.length === 0) printLine('frames: not tested, because the hosts share no vLAN')
  for (const row of frames) {
    printLine(`frames of ${row.violin}: ${describeFigures(row)}`)
    printLine(`  ${describePing(row.ping)}`)
  }
}

/** Follows the path to an entity. Throws ViolinError at the first step that fails. */
async function pingEntity(
  { service }: Context,
  { violin, entity: name }: Target,
  json: boolean
): Promise<void> {
  const show = await service.show({ name: violin })
  const entity = show.entities.find((one) => one.name === name)
  if (entity === undefined)
    throw new ViolinError(
      'unknown-entity',
      `${show.name} has no machine ${name}`,
      `choose one of ${nearestNames(name, show.entities)}`
    )
  const isHere = (await service.hosts({})).some((host) => host.self && host.id === entity.hostId)
  const host =
    isHere || entity.hostId === null
      ? null
      : await service.ping({ host: entity.hostId, entity: { violin: show.id, name } })
  const steps = entitySteps(show, entity)
  const ping = host?.frames[0]?.ping
  if (json) printJson({ entity: name, host, steps })
  const error = host === null ? null : pingError(host)
  if (error !== null) throw error
  if (!json && host !== null) printLine(describeConnection(host))
  // Hosts that do not answer report no paths, which a reply outweighs.
  const isProven = (nic: number): boolean => ping?.result === 'passed' && entity.nics[nic]?.lan === ping.lan
  const failed = steps.find(({ works }, index) => !works && !isProven(index - 1))
  if (!json) for (const { of, text, works } of steps) if (works) printLine(`${of}: ${text}`)
  if (failed !== undefined)
    throw new ViolinError('refused', `${failed.of}: ${failed.text}`, `see violin show ${show.name}`)
  if (json) return
  const reason = isHere ? `${name} runs on this host` : `this host has no port on a vLAN of ${name}`
  printLine(describePing(ping ?? { result: 'untested', reason }))
}

/** Frames decide the result. The connection of the daemons counts only if no frame was sent. */
function pingError({ name, path, reason, frames }: HostPing): ViolinError | null {
  for (const { violin, ping } of frames)
    if (ping.result === 'failed')
      return new ViolinError(
        ping.step === 'access-rule' ? 'refused' : 'nobody-reachable',
        `ping of ${name} in ${violin} failed: ${ping.reason}`,
        ping.remedy
      )
  if (path !== 'none' || frames.some(({ ping }) => ping.result === 'passed')) return null
  return new ViolinError(
    'nobody-reachable',
    `no connection to ${name}: ${reason ?? 'it does not answer'}`,
    'check that its daemon runs, and that one of the two, or a third member, can be reached by both'
  )
}

function describeConnection({ name, path, via, rttMs }: HostPing): string {
  if (path === 'none') return `${name}: the daemons have no connection`
  return `${name}: ${via === null ? 'direct' : `relayed by ${via}`}, ${milliseconds(rttMs) ?? 'no answer'}`
}

function describePing(ping: FramePing): string {
  if (ping.result === 'untested') return `no frame sent: ${ping.reason}`
  if (ping.result === 'failed') return `failed: ${ping.reason}`
  return `reply from ${ping.to} to ${ping.from} on ${ping.lan} in ${milliseconds(ping.rttMs)}`
}
