/*
 * Replaces functions of the C library in the process of User-Mode Linux.
 * `npm run native` compiles this file; slice/machines/uml/jail.ts loads it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <stdbool.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

/* From <sys/ptrace.h>, which declares ptrace with a variable number of arguments. */
enum { PTRACE_SETREGSET = 0x4205 };

static long (*libc_ptrace)(int request, ...);
static int (*libc_chown)(const char *path, uid_t user, gid_t group);
static int (*libc_fchown)(int fd, uid_t user, gid_t group);
/* The host's kernel reads only the size that it needs. One buffer is enough: these kernels trace with one thread. */
static char padded[32768];

__attribute__((constructor)) static void find_functions(void)
{
    libc_ptrace = dlsym(RTLD_NEXT, "ptrace");
    libc_chown = dlsym(RTLD_NEXT, "chown");
    libc_fchown = dlsym(RTLD_NEXT, "fchown");
}

/*
 * Lets kernels before 6.13 run on processors with AMX. The host's kernel accepts the registers of a traced process only in a
 * buffer of their whole size (xstateregs_set in arch/x86/kernel/fpu/regset.c). That is 11008 bytes with AMX, but these
 * kernels pass at most 2696. This pads the buffer with zeros, which is the state of a program that does not use AMX;
 * programs in a guest cannot get the permission for it.
 */
long ptrace(int request, int pid, unsigned long address, const struct iovec *data)
{
    static bool needs_padding;
    if (request != PTRACE_SETREGSET || address != NT_X86_XSTATE || data->iov_len > sizeof padded)
        return libc_ptrace(request, pid, address, data);
    if (!needs_padding) {
        long result = libc_ptrace(request, pid, address, data);
        if (result == 0 || errno != EFAULT)
            return result;
        needs_padding = true;
    }
    memcpy(padded, data->iov_base, data->iov_len);
    return libc_ptrace(request, pid, address, &(struct iovec){ padded, sizeof padded });
}

/*
 * The jail has one user, so hostfs cannot store other owners in a shared folder. tcpdump ends if it cannot change the owner
 * of its capture. So these calls succeed without effect, as in the folders of QEMU.
 */
static int ignore_unknown_owner(int result)
{
    return result != 0 && errno == EINVAL ? 0 : result;
}

int chown(const char *path, uid_t user, gid_t group)
{
    return ignore_unknown_owner(libc_chown(path, user, group));
}

int fchown(int fd, uid_t user, gid_t group)
{
    return ignore_unknown_owner(libc_fchown(fd, user, group));
}
