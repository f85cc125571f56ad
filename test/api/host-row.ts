import type { HostRow } from '#api/results.ts'

/** The fields of a host's row that few tests care about. */
export const plainHost = {
  architecture: 'amd64',
  acceleration: null,
  hasUsers: false,
  role: 'admin',
  hasBackup: true,
  isAbsent: false
} satisfies Partial<HostRow>
