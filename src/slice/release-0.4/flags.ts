/** After a rollback, a daemon of release 0.4.0 uses only those features of a slice whose flags are in its status. */

const commonFlags = [
  'comparesServices',
  'counts',
  'measuresRates',
  'hasShortcuts',
  'hasLabWiring',
  'hasLinkModels',
  'enforcesAccess',
  'enforcesSites',
  'runsQemu',
  'runsInits',
  'runsUsers',
  'delaysStarts',
  'watchesProbes',
  'hotplugsMtu',
  'readsStoredFiles',
  'followsEligibleHosts',
  'carriesStreams',
  'mountsHostUsr',
  'answersPings',
  'copiesTrees'
]
/** A slice has these features only with a folder for kept files. */
const keptFlags = ['keepsFiles', 'holdsMachines']

export function sliceFlags(hasKeptFolder: boolean): Record<string, true> {
  const flags = hasKeptFolder ? [...commonFlags, ...keptFlags] : commonFlags
  return Object.fromEntries(flags.map((flag) => [flag, true]))
}
