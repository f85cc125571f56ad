/*
 * Replaces functions of the C library in the process of User-Mode Linux.
 * `npm run native` compiles this file; slice/machines/uml/jail.ts loads it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

/* From <sys/ptrace.h>, which declares ptrace with a variable number of arguments. */
enum { PTRACE_CONT = 7, PTRACE_SYSEMU = 31, PTRACE_SYSEMU_SINGLESTEP = 32, PTRACE_SETREGSET = 0x4205 };

static long (*libc_ptrace)(int request, ...);
static pid_t (*libc_waitpid)(pid_t pid, int *status, int options);
static int (*libc_timer_gettime)(timer_t timer, struct itimerspec *left);
static int (*libc_chown)(const char *path, uid_t user, gid_t group);
static int (*libc_fchown)(int fd, uid_t user, gid_t group);
/* The host's kernel reads only the size that it needs. One buffer is enough: these kernels trace with one thread. */
static char padded[32768];
/* The traced process that the kernel has resumed and not yet waited for, and how it was resumed. 0: none. */
static struct { pid_t pid; int request; } resumed;

__attribute__((constructor)) static void find_functions(void)
{
    libc_ptrace = dlsym(RTLD_NEXT, "ptrace");
    libc_waitpid = dlsym(RTLD_NEXT, "waitpid");
    libc_timer_gettime = dlsym(RTLD_NEXT, "timer_gettime");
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
    if (request == PTRACE_CONT || request == PTRACE_SYSEMU || request == PTRACE_SYSEMU_SINGLESTEP) {
        resumed.pid = pid;
        resumed.request = request;
    }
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
 * Hides SIGSTOP and SIGCONT that the host sends to the traced processes of a guest, as `systemctl kill` or a signal to the
 * process group does. The kernel kills a program that gets an unexpected signal (userspace and wait_stub_done in
 * arch/um/os-Linux/skas/process.c), and panics if that is init. The guest still pauses, because its kernel stops.
 */
pid_t waitpid(pid_t pid, int *status, int options)
{
    pid_t result = libc_waitpid(pid, status, options);
    if (pid <= 0 || pid != resumed.pid || status == NULL)
        return result;
    while (result == pid && WIFSTOPPED(*status) && (WSTOPSIG(*status) == SIGSTOP || WSTOPSIG(*status) == SIGCONT)) {
        if (libc_ptrace(resumed.request, pid, 0L, 0L) != 0)
            break;
        result = libc_waitpid(pid, status, options);
    }
    /* A new process can get the same id, and the kernel expects its first SIGSTOP. */
    if (result == pid)
        resumed.pid = 0;
    return result;
}

/*
 * Repeats a lost timer interrupt. The idle kernel sleeps only while its timer runs, and otherwise polls it until the interrupt
 * arrives. If that was lost, the time of the guest stands still for ever. An early interrupt does no harm.
 */
int timer_gettime(timer_t timer, struct itimerspec *left)
{
    enum { max_polls = 1000 };
    static int polls;
    int result = libc_timer_gettime(timer, left);
    bool has_expired = result == 0 && left->it_value.tv_sec == 0 && left->it_value.tv_nsec == 0;
    polls = has_expired ? polls + 1 : 0;
    if (polls == max_polls) {
        polls = 0;
        raise(SIGALRM);
    }
    return result;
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
