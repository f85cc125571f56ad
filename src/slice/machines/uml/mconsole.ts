/**
 * The management console of a User-Mode Linux kernel: a datagram socket in the jail on which the kernel accepts
 * commands even if its processes hang (Documentation/virt/uml, "The Management Console").
 *
 * The slice reaches the socket through /proc, because the jail shares no folder with it. Therefore the kernel cannot
 * reply.
 */
import { closeSync, constants, fstatSync, openSync } from 'node:fs'
import { openDatagramSocket, sendDatagram } from '#syscalls/sockets/descriptors.ts'
import { close } from '#syscalls/libc.ts'
import { childrenOf } from '#process/children.ts'

/** struct mconsole_request: magic, version, length, text (arch/um/drivers/mconsole.h). */
const magic = 0xcafebabe
const version = 2
/** Flag of open(2) for a descriptor that only refers to the path. Node has no constant for it. */
const O_PATH = 0o10000000
/** Path of the socket below `uml_dir`, set by `umid` on the kernel's command line. */
const socketName = 'vm/mconsole'

/**
 * Sends a command such as `halt` to the kernel in the jail that process `pid` started. Returns false if there is no
 * such kernel. Also returns false if the socket has another type or owner, because a compromised guest may have
 * replaced it.
 */
export function commandKernel(pid: number, command: string): boolean {
  return childrenOf(pid).some(
    (child) => commandKernelIn(`/proc/${child}/root/tmp`, command) || commandKernel(child, command)
  )
}

/** Does the same for the kernel whose `uml_dir` is a folder. */
export function commandKernelIn(folder: string, command: string): boolean {
  const text = Buffer.from(command)
  const request = Buffer.alloc(12 + text.length)
  request.writeUInt32LE(magic, 0)
  request.writeUInt32LE(version, 4)
  request.writeUInt32LE(text.length, 8)
  text.copy(request, 12)
  return sendTo(`${folder}/${socketName}`, request)
}

function sendTo(path: string, request: Uint8Array): boolean {
  let fd: number
  try {
    fd = openSync(path, O_PATH | constants.O_NOFOLLOW)
  } catch {
    return false
  }
  try {
    const status = fstatSync(fd)
    if (!status.isSocket() || status.uid !== process.getuid?.()) return false
    const socket = openDatagramSocket()
    try {
      // Address the socket by its descriptor, so that the path cannot be replaced after the check.
      sendDatagram(socket, `/proc/self/fd/${fd}`, request)
      return true
    } finally {
      close(socket)
    }
  } catch {
    // The kernel has ended.
    return false
  } finally {
    closeSync(fd)
  }
}
