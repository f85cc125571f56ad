/**
 * Limits slices with units of systemd, which manages control groups of version 2. Each slice starts in a scope unit of
 * its own. systemd removes the scope when all processes in it have ended.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { SerialQueue } from '#core/async/serial-queue.ts'
import type { Unit, UnitPlan } from '#core/run/control-groups.ts'
import { groupsRoot, removeSliceUnit } from '#process/confinement/control-groups.ts'
import { programPath } from '#process/programs.ts'
import { run, runSync } from '#process/spawn.ts'

const scopeOptions = ['--scope', '--quiet', '--collect'] as const
const timeoutMs = 10_000
/**
 * Script that divides the scope's group before it executes a command. The forwarder has a group of its own with ten times
 * the weight of all machines, so that it does not wait for them. A group with limited subgroups cannot have processes.
 * The slice's user may move processes between the groups, and create one for each entity.
 *
 * The script enables the controllers that the scope has. It contains neither `$$` nor `${`, which systemd-run expands
 * from release 258 on; the process id 0 means the writer.
 */
const enterScope = `group=$1 user=$2; shift 2
mkdir "$group/slice" "$group/machines" "$group/machines/vms" &&
echo 0 >"$group/slice/cgroup.procs" || exit
read -r controllers <"$group/cgroup.controllers"
for controller in $controllers; do
  case $controller in
    cpu) echo +cpu >"$group/cgroup.subtree_control" && echo 1000 >"$group/slice/cpu.weight" ;;
    memory) echo +memory >"$group/cgroup.subtree_control" && echo +memory >"$group/machines/cgroup.subtree_control" ;;
  esac || { echo "cannot enable the $controller controller in $group" >&2; exit 1; }
done
for path in cgroup.procs machines machines/cgroup.procs machines/vms machines/vms/cgroup.procs; do
  chown "$user:$user" "$group/$path" || exit
done
exec "$@"`

/** Whether systemd-run can expand variables; null: not yet asked. */
let hasExpansion: boolean | null = null

/** Returns whether this process can create scopes. */
export function canCreateScopes(): boolean {
  if (!existsSync('/run/systemd/system')) return false
  try {
    runSync(
      programPath('systemd-run'),
      [...scopeOptions, '--description=VIOLIN', programPath('true')],
      timeoutMs
    )
    return true
  } catch {
    // systemd is busy, too old, or refuses.
    return false
  }
}

export class Scopes {
  /** Properties of each unit as this daemon last set them. */
  readonly #properties = new Map<string, string>()
  readonly #updates = new SerialQueue()

  /** Applies the limits to the existing units; returns the prefix of a command that starts in the scope. */
  open({ slices, scope, folder }: UnitPlan, user: number, name: string): readonly string[] {
    const group = join(groupsRoot, folder)
    for (const slice of slices) this.#setProperties(slice)
    const parent = slices.at(-1) as Unit
    if (existsSync(group)) this.#setProperties(scope)
    const limits = ['Delegate=yes', ...scope.properties].flatMap((property) => ['--property', property])
    const unit = [`--unit=${scope.name}`, `--slice=${parent.name}`, `--description=VIOLIN ${name}`, ...limits]
    return [
      programPath('systemd-run'),
      ...scopeOptions,
      ...literalArguments(),
      ...unit,
      '--',
      programPath('sh'),
      '-c',
      enterScope,
      'sh',
      group,
      String(user)
    ]
  }

  /** Stops a slice unit and forgets its limits. */
  async removeSlice(name: string): Promise<void> {
    await this.#updates.settled()
    this.#properties.clear()
    await removeSliceUnit(name)
  }

  #setProperties({ name, properties }: Unit): void {
    const text = properties.join(' ')
    if (this.#properties.get(name) === text) return
    this.#properties.set(name, text)
    const args = ['set-property', '--runtime', name, ...properties]
    this.#updates
      .run(() => run(programPath('systemctl'), args, { timeoutMs }))
      .catch(() =>
        // The next check of the settings repeats this.
        this.#properties.delete(name)
      )
  }
}

/** Returns the option that protects a `$` in the path of the host's folder. systemd has it from release 254 on. */
function literalArguments(): readonly string[] {
  const option = '--expand-environment'
  hasExpansion ??= runSync(programPath('systemd-run'), ['--help'], timeoutMs).includes(option)
  return hasExpansion ? [`${option}=no`] : []
}
