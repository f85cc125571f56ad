/** Brings kept files back from the trash. */
import { pathOf, violin } from './model.ts'
import { eventsSince } from './observe.ts'
import type { Action, Context, Operation } from './operations.ts'
import { CommandFailed } from './world.ts'

export const trashOperations: Readonly<Record<string, Operation>> = {
  trash: { weight: 5, draw: (context) => (context.machine.entry.keep ? resetAndRestore(context) : null) }
}

function resetAndRestore({ world, machine, at }: Context): Action {
  const startedAt = new Date()
  Object.assign(machine.allowed, { restart: 'must', moves: true })
  const newItems = async (): Promise<string[]> => {
    const { items, unreachable } = JSON.parse(await world.run(at, ['trash', 'list', violin, '--json'])) as {
      items: Record<'id' | 'kind' | 'name' | 'at', string>[]
      unreachable: string[]
    }
    if (unreachable.length > 0) throw new CommandFailed(`violin trash: no answer from ${unreachable.join()}`)
    return items
      .filter((item) => item.kind === 'kept' && item.name === machine.name && new Date(item.at) >= startedAt)
      .map((item) => item.id)
  }
  let id: string | undefined
  const run = async (): Promise<void> => {
    if (id === undefined) await world.run(at, ['reset', pathOf(machine), '--yes'])
    const ids = await newItems()
    // The later items are those of repeated commands.
    id ??= ids[0]
    if (id !== undefined && ids.includes(id)) await world.run(at, ['trash', 'restore', id])
    // A full disk has no trash.
    const events = await eventsSince(world, startedAt).catch(() => [])
    if (events.some(({ kind }) => kind === 'trash-deleted')) machine.allowed.files = 'may-go'
  }
  return { text: `reset ${machine.name} at ${at}, and restore it from the trash`, hosts: [at], run }
}
