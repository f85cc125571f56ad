/** Release 0.3.0 stored only the name of a student's host. Its id follows from the role in the student's copy. */
import type { ViolinId } from '#core/base/ids.ts'
import type { Student } from '#core/class/class.ts'
import type { MeshView } from '#core/records/view.ts'
import { listClasses, readClass, writeClass } from '#store/classes/class-file.ts'
import type { Step } from './step.ts'

export const classHosts: Step = {
  subject: 'the classes',
  async run({ dir, readRecords }) {
    for (const name of await listClasses(dir)) {
      // The commands of a class report a damaged file.
      const stored = await readClass(dir, name).catch(() => null)
      if (stored === null || !stored.students.some(lacksHostId)) continue
      const view = readRecords()
      const students = stored.students.map((one) =>
        lacksHostId(one) ? { ...one, hostId: operatorOf(one, view) } : one
      )
      await writeClass(dir, { ...stored, students })
    }
  }
}

function lacksHostId({ host, hostId }: Student): boolean {
  return host !== null && hostId === undefined
}

/** Returns the operator that the roster names, or else the only one, which has another name now; null: none. */
function operatorOf({ host, violin }: Student, { violins, members }: MeshView): string | null {
  const grants = violins.get(violin as ViolinId)?.sharing?.roles.grants ?? []
  const operators = [...grants].flatMap(([id, { role }]) => (role === 'operator' ? [id] : []))
  const named = operators.find((id) => id === host || members.get(id)?.body.name === host)
  return named ?? (operators.length === 1 ? operators[0] : undefined) ?? null
}
