/** The capabilities of Linux (capabilities(7)), each at its number. */
export const linuxCapabilities: readonly string[] = [
  'CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE',
  'NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN',
  'SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE',
  'MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE'
].flatMap((line) => line.split(' '))

const ofDocker: readonly string[] = [
  'CHOWN DAC_OVERRIDE FOWNER FSETID KILL SETGID SETUID SETPCAP NET_BIND_SERVICE NET_RAW SYS_CHROOT MKNOD',
  'AUDIT_WRITE SETFCAP'
].flatMap((line) => line.split(' '))

/** Returns the capabilities that Docker leaves to a container. Both lists can have `ALL`. */
export function keptCapabilities(dropped: readonly string[], added: readonly string[]): string[] {
  return linuxCapabilities.filter((name) => {
    if (added.includes('ALL')) return !dropped.includes(name)
    if (added.includes(name)) return true
    return ofDocker.includes(name) && !dropped.includes('ALL') && !dropped.includes(name)
  })
}
