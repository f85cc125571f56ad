/** The commit from which this program was built, and the formats that it writes. */
import { commit } from '#client/base/version.ts'
import { tokenFormat } from '#core/admission/token.ts'
import { syncFormat } from '#core/records/sync.ts'
import { oldestPeer, protocolVersions } from '#core/spec/capabilities.ts'

/** Describes this build: its commit, the formats that it writes, and its oldest peer. */
export function describeBuild(): string {
  const { record, image } = protocolVersions
  const formats = `record ${record}, exchange ${syncFormat}, image ${image}, invite ${tokenFormat}`
  return `build ${commit}; formats: ${formats}\nshares a mesh with release ${oldestPeer} and later`
}
