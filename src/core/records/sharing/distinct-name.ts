/** Names a VIOLIN among those of other owners, which can have the same name. */
import { isName } from '../../base/name.ts'

export interface OwnedName {
  readonly name: string
  readonly id: string
  /** Names of the hosts of its owners. */
  readonly owner: string
  readonly mine: boolean
}

/** Returns the shortest text with which commands find a VIOLIN: its name, else `NAME@OWNER`, else the start of its id. */
export function distinctName(violin: OwnedName, all: readonly OwnedName[]): string {
  const { name, id, owner, mine } = violin
  const others = all.filter((one) => one.name === name && one.id !== id)
  if (others.every((one) => mine && !one.mine)) return name
  const isUnique = isName(owner) && others.every((one) => !one.owner.split(', ').includes(owner))
  return isUnique ? `${name}@${owner}` : id.slice(0, 12)
}
