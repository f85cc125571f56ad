/** The module `violin`: a client for programs. Its exports must keep working, as commands do. */
export { Client, connect, type ConnectOptions } from './client.ts'
export { temporaryHost, type TemporaryHostOptions } from './temporary-host.ts'
export { Violin, type LinkState, type TimeoutOptions, type ViolinChange } from './violin.ts'
export type { ApplyOptions, PlanOptions, TopologyObject, TopologySource } from './apply.ts'
export type { Failure } from '#core/status/failures.ts'
export type { ActiveFault } from '#core/faults/active.ts'
export type { FaultOptions, Group } from '#core/faults/kinds.ts'
export type { DelayOptions, InjectedFault, PartitionOptions } from './fault.ts'
export type { Capture, CaptureOptions } from './capture.ts'
export type { CheckOptions, ChecksSource } from './checks.ts'
export type { Command, Completed, ExecOptions } from './exec.ts'
export type { LinkWords } from './link.ts'
export type { EntityProcess } from './process.ts'
export type { Subscription } from './resources.ts'
export type { ExperimentOptions, ExperimentResult } from '#experiment/scenario-file.ts'
export type { CaptureCounts } from '#client/streams/capture.ts'
export type { CopyOptions } from '#client/streams/copy.ts'
export type { Service } from '#api/contract.ts'
export type {
  CheckpointRow,
  EventRow,
  ListRow,
  LogLine,
  Plan,
  Progress,
  Show,
  ShowEntity,
  Stats
} from '#api/results.ts'
export { type ErrorCode, ViolinError } from '#core/base/errors.ts'
export type { CheckReport, CheckResult } from '#core/spec/check.ts'
export type { ProblemCode, Severity } from '#core/status/problems/codes.ts'
export type { Problem } from '#core/status/problems/problem.ts'
export type { Trace } from '#core/trace/result.ts'
