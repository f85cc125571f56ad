/** Finds this host's QEMU and its firmware, and whether it can use KVM. */
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import type { Acceleration } from '#core/spec/drivers.ts'

/** The program that runs machines of this host's own architecture. */
export const qemuProgram = 'qemu-system-x86_64'
export type QemuProgram = typeof qemuProgram | 'qemu-img'
export const kvmDevice = '/dev/kvm'

/** Folders in which distributions install firmware. Their files link to each other. */
export const firmwareFolders: readonly string[] = ['qemu', 'seabios', 'seavgabios', 'OVMF', 'edk2'].map(
  (name) => `/usr/share/${name}`
)

/** The code of UEFI without Secure Boot, and its initial variables: of Debian, Fedora, Arch, openSUSE and Alpine. */
const uefiFiles = [
  ['OVMF/OVMF_CODE_4M.fd', 'OVMF/OVMF_VARS_4M.fd'],
  ['edk2/ovmf/OVMF_CODE.fd', 'edk2/ovmf/OVMF_VARS.fd'],
  ['edk2/x64/OVMF_CODE.4m.fd', 'edk2/x64/OVMF_VARS.4m.fd'],
  ['qemu/ovmf-x86_64-4m-code.bin', 'qemu/ovmf-x86_64-4m-vars.bin'],
  ['OVMF/OVMF_CODE.fd', 'OVMF/OVMF_VARS.fd']
].map(([code, variables]) => ({ code: `/usr/share/${code}`, variables: `/usr/share/${variables}` }))

/** Returns the paths of the UEFI firmware; null: it is not installed. */
export function findUefi(): { readonly code: string; readonly variables: string } | null {
  return uefiFiles.find(({ code, variables }) => existsSync(code) && existsSync(variables)) ?? null
}

/** Returns the group with which the users of a root daemon's slices can open the device; null: none does, or all may. */
export function kvmGroup(): number | null {
  const { gid, mode } = statSync(kvmDevice)
  return gid !== 0 && (mode & 0o066) === 0o060 ? gid : null
}

/** Returns `kvm` if the slices of this process may open the device. With VIOLIN_ACCEL=tcg, none does. */
export function findAcceleration(): Acceleration {
  if (process.env['VIOLIN_ACCEL'] === 'tcg' || process.arch !== 'x64') return 'tcg'
  // The device also exists where its module cannot be loaded.
  if (!existsSync('/sys/class/misc/kvm')) return 'tcg'
  try {
    accessSync(kvmDevice, constants.R_OK | constants.W_OK)
    const isPublic = (statSync(kvmDevice).mode & 0o006) === 0o006
    return process.getuid?.() !== 0 || isPublic || kvmGroup() !== null ? 'kvm' : 'tcg'
  } catch {
    return 'tcg'
  }
}
