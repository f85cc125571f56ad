/**
 * Network namespaces (network_namespaces(7)). A socket or TAP stays in the namespace in which it was created, so one
 * process can use sockets and TAPs of several namespaces.
 */
import { closeSync, openSync } from 'node:fs'
import { check, libc } from './libc.ts'

const CLONE_NEWNET = 0x40000000
const setnsCall = libc.func('int setns(int fd, int type)')
const unshareCall = libc.func('int unshare(int flags)')

/**
 * Runs `make` with this thread in the namespace at `path` (`/run/netns/NAME`, `/proc/PID/ns/net`), then returns to the
 * previous namespace. `make` must be synchronous. Throws SyscallError: EPERM without CAP_SYS_ADMIN.
 */
export function inNetworkNamespace<T>(path: string, make: () => T): T {
  const target = openSync(path, 'r')
  try {
    return inNetworkNamespaceFd(target, make)
  } finally {
    closeSync(target)
  }
}

/** Does the same for an open namespace descriptor, which the caller closes. */
export function inNetworkNamespaceFd<T>(target: number, make: () => T): T {
  return awayFromHome(() => check(setnsCall(target, CLONE_NEWNET) as number, 'setns'), make)
}

/**
 * Creates a network namespace and returns its descriptor. The namespace is deleted when its last descriptor is closed,
 * so nothing remains when this process ends. The caller closes it. Throws SyscallError: EPERM without CAP_SYS_ADMIN.
 */
export function newNetworkNamespace(): number {
  return awayFromHome(() => check(unshareCall(CLONE_NEWNET) as number, 'unshare'), openOwnNamespace)
}

function openOwnNamespace(): number {
  return openSync('/proc/thread-self/ns/net', 'r')
}

/** Runs `make` in the namespace into which `leave` puts this thread, then returns to the previous one. */
function awayFromHome<T>(leave: () => void, make: () => T): T {
  const home = openOwnNamespace()
  try {
    leave()
    try {
      return make()
    } finally {
      check(setnsCall(home, CLONE_NEWNET) as number, 'setns back')
    }
  } finally {
    closeSync(home)
  }
}
