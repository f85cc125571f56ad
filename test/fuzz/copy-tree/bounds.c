/* Passes the allocations of copy-tree and the buffers of its system calls to AddressSanitizer. */
#define _GNU_SOURCE
#include <errno.h>
#include <sanitizer/asan_interface.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

void set_bounds(const char *start, size_t valid_bytes, size_t room)
{
    __asan_poison_memory_region(start, room);
    __asan_unpoison_memory_region(start, valid_bytes);
}

/* Reads the first invalid byte, which the sanitizer reports. */
static void check_buffer(long start, size_t bytes)
{
    volatile char *invalid = __asan_region_is_poisoned((void *)start, bytes);
    if (invalid)
        (void)*invalid;
}

static void check_text(long start)
{
    for (volatile char *at = (char *)start; *at;)
        at++;
}

static void check_arguments(long number, long a, long b, long c, long d, long e)
{
    switch (number) {
    case SYS_read: case SYS_write: case SYS_pread64: case SYS_pwrite64: case SYS_getdents64:
        return check_buffer(b, c);
    case SYS_openat: case SYS_mkdirat: case SYS_mknodat: case SYS_unlinkat: case SYS_fchownat: case SYS_fchmodat:
    case SYS_inotify_add_watch:
        return check_text(b);
    case SYS_statx:
        return check_text(b), check_buffer(e, sizeof(struct statx));
    case SYS_utimensat:
        return check_text(b), check_buffer(c, 2 * sizeof(struct timespec));
    case SYS_readlinkat:
        return check_text(b), check_buffer(c, d);
    case SYS_linkat:
        return check_text(b), check_text(d);
    case SYS_symlinkat:
        return check_text(a), check_text(c);
    case SYS_llistxattr:
        return check_text(a), check_buffer(b, c);
    case SYS_lremovexattr:
        return check_text(a), check_text(b);
    case SYS_lgetxattr: case SYS_lsetxattr:
        return check_text(a), check_text(b), check_buffer(c, d);
    case SYS_rt_sigprocmask:
        return check_buffer(b, d);
    case SYS_prlimit64:
        return check_buffer(c ?: d, sizeof(struct rlimit64));
    case SYS_close: case SYS_dup: case SYS_exit: case SYS_fallocate: case SYS_fchdir: case SYS_fcntl: case SYS_ftruncate:
    case SYS_inotify_init1: case SYS_lseek: case SYS_mmap: case SYS_mremap:
        return;
    }
    fprintf(stderr, "add the system call %ld to bounds.c\n", number);
    abort();
}

long call(long number, long a, long b, long c, long d, long e, long f)
{
    check_arguments(number, a, b, c, d, e);
    long result = syscall(number, a, b, c, d, e, f);
    if (result == -1)
        return -errno;
    if (number == SYS_mmap)
        set_bounds((char *)result, 0, b);
    if (number == SYS_mremap)
        set_bounds((char *)a, 0, b);
    return result;
}
