import { loadLibc } from '../libc.ts'

/**
 * Removes the default ACL that a folder of VIOLIN has inherited. Below it, the ACL would replace the umask and limit the
 * modes of new files (acl(5)). Ignores errors, because not every file system has ACLs.
 */
export function removeDefaultAcl(folder: string): void {
  loadLibc().func('int removexattr(const char *path, const char *name)')(folder, 'system.posix_acl_default')
}
