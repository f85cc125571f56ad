/** The part of a dry run that concerns the trash: which of the files that a change gives up it could not keep. */
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { expectedKeeper } from '#core/files/kept-files.ts'
import { describeItem, evictionNotice } from '#core/files/trash.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { StoredFiles } from '../../files/given-up-files.ts'
import { type Answers, fitsQuestion, type Questions } from './protocol.ts'

const maxNamed = 3

export type FilesByHost = ReadonlyMap<HostId, readonly StoredFiles[]>

export function trashQuestions(givenUp: FilesByHost): Questions {
  return new Map(
    Array.from(givenUp, ([host, files]) => {
      const trash = files.map(({ kind, entry }) => ({ kind, entry }))
      return [host, fitsQuestion(trash) ? { trash } : {}]
    })
  )
}

/** Returns the files that each host would delete at once. */
export function deletedFiles(givenUp: FilesByHost, answers: Answers): FilesByHost {
  return selectFiles(givenUp, ({ entry }, host) => answers.get(host)?.trash?.entries.includes(entry) === true)
}

export function withoutFormerCopies(files: FilesByHost): FilesByHost {
  return selectFiles(files, ({ isFormerCopy }) => isFormerCopy !== true)
}

/** Returns the files that hosts without an answer may have. */
export function uncertainFiles(
  { spec, runs }: ViolinView,
  givenUp: FilesByHost,
  answers: Answers
): FilesByHost {
  return selectFiles(givenUp, ({ kind, name }, host) => {
    const machine = kind === 'kept' ? findByName(spec?.entities ?? [], name) : undefined
    const keeper = machine && expectedKeeper(machine, runs)
    return answers.get(host)?.trash === undefined && (keeper === undefined || keeper === host)
  })
}

export function deletionWarnings(
  violin: ViolinView,
  deleted: FilesByHost,
  answers: Answers,
  nameOf: (host: HostId) => string
): string[] {
  return Array.from(deleted, ([host, files]) => {
    const items = files.map(
      (one) => `${one.isFormerCopy ? 'the former copy of ' : ''}${describeItem({ ...one, violin })}`
    )
    const why = answers.get(host)?.trash?.isOverBudget
      ? `the owner exceeds ownerDiskMiB on ${nameOf(host)}`
      : `the disk of ${nameOf(host)} is too full for the trash`
    return `${listFirst(items, maxNamed)} ${evictionNotice}: ${why}`
  })
}

/** Returns the machines whose kept files are among the files. */
export function machinesOf(byHost: FilesByHost): string[] {
  return [...byHost.values()].flat().flatMap(({ kind, name }) => (kind === 'kept' ? name : []))
}

function selectFiles(all: FilesByHost, isWanted: (files: StoredFiles, host: HostId) => boolean): FilesByHost {
  const selected = Array.from(
    all,
    ([host, files]) => [host, files.filter((one) => isWanted(one, host))] as const
  )
  return new Map(selected.filter(([, files]) => files.length > 0))
}
