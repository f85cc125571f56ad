/** Operations of some seeds with a private network: hosts are renamed, and a jetway on the owner's host opens and closes. */
import { serverAddress } from '../../support/outside.ts'
import { jetway, members, type Model, owner, violin } from './model.ts'
import type { Observation } from './observe.ts'
import type { Operation } from './operations.ts'

export const extraOperations: Readonly<Record<string, Operation>> = {
  rename: {
    weight: 6,
    draw: ({ random, model, world }) => {
      // The topology file names the owner's host.
      const { name } = random.pick(members(model).filter((host) => host.name !== owner))
      if (!world.renamed.delete(name)) world.renamed.add(name)
      const next = world.nameOf(name)
      const run = () => world.run(name, ['rename', next])
      return { text: `rename ${next} at ${name}`, hosts: [name, name], run }
    }
  },
  jetway: {
    weight: 6,
    draw: ({ model, world }) => {
      model.jetway = model.jetway === 'on' ? 'off' : 'on'
      const args = ['jetway', model.jetway, `${violin}/${jetway}`]
      return { text: args.join(' '), run: () => world.violin(...args) }
    }
  }
}

/** Holds some time after a command succeeded. */
export function* extraViolations(now: Observation, model: Model): Generator<string, void, void> {
  yield* now.outdatedNames
  if (model.jetway === null) return
  const state = now.show.jetways[0]?.state
  if (state !== (model.jetway === 'on' ? 'open' : 'shut')) yield `the jetway is ${state}`
  for (const { name, isLinkDown } of model.machines) {
    const reaches = now.inside.get(name)?.reached.has(serverAddress)
    if (reaches !== undefined && reaches !== (model.jetway === 'on' && !isLinkDown))
      yield `${name} ${reaches ? 'reaches' : 'does not reach'} the Internet`
  }
}
