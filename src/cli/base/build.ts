/** The commit from which this program was built, and the formats that it writes. */
import { tokenFormat } from '#core/admission/token.ts'
import { syncFormat } from '#core/records/sync.ts'
import { announcements, hostCapabilities } from '#core/spec/capabilities.ts'

/** Set by the bundler. */
declare const violinCommit: string | undefined

const commit = typeof violinCommit === 'string' ? violinCommit : 'sources'
const announced = new Map(announcements().map(({ name, versions }) => [name, Math.max(...versions)]))

/** Describes this build: its commit, and the formats that it writes. */
export function describeBuild(): string {
  const [record, image] = [announced.get('record'), announced.get('image')]
  return `build ${commit}; formats: record ${record}, exchange ${syncFormat}, image ${image}, invite ${tokenFormat}`
}

/** Lists the capabilities that a host announces, one line for each release. */
export function describeCapabilities(): string {
  const releases = Map.groupBy(Object.values(hostCapabilities), ({ release }) => release)
  return Array.from(releases, ([release, rows]) => {
    const highest = new Map(rows.map((row) => [row.name, `${row.name} ${row.version}`]))
    return `since ${release}: ${[...highest.values()].join(', ')}`
  }).join('\n')
}
