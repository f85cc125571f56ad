/*
 * Gives the process of User-Mode Linux what its jail otherwise provides.
 * `npm run native` compiles this file; slice/machines/uml/without-jail.ts loads it.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <link.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <unistd.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

/* From <sys/ptrace.h>, which declares ptrace with a variable number of arguments. */
enum { PTRACE_OLDSETOPTIONS = 21, PTRACE_SETOPTIONS = 0x4200, PTRACE_O_EXITKILL = 0x100000 };
enum { PAGE_BYTES = 4096 };

static long (*next_ptrace)(int request, ...);
static int (*next_open64)(const char *path, int flags, ...);
static unsigned long end_of_kernel;

/* The first object is the program, and its segments are in the order of their addresses. */
static int find_end(struct dl_phdr_info *object, size_t size, void *unused)
{
    (void)size;
    (void)unused;
    for (int i = 0; i < object->dlpi_phnum; i++)
        if (object->dlpi_phdr[i].p_type == PT_LOAD)
            end_of_kernel = object->dlpi_addr + object->dlpi_phdr[i].p_vaddr + object->dlpi_phdr[i].p_memsz;
    return 1;
}

__attribute__((constructor)) static void start(void)
{
    next_ptrace = dlsym(RTLD_NEXT, "ptrace");
    next_open64 = dlsym(RTLD_NEXT, "open64");
    dl_iterate_phdr(find_end, NULL);
}

/*
 * The kernel puts the guest's memory behind its heap, and loses a part of it if the heap begins at a random address. Containers
 * forbid `setarch -R`. But the loader runs as the program here, so the real heap is far away, and the guest's memory can follow
 * the kernel directly. The C library does not call this function.
 */
void *sbrk(intptr_t increment)
{
    if (increment != 0) {
        errno = ENOMEM;
        return (void *)-1;
    }
    return (void *)((end_of_kernel + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES);
}

/* The guest's memory is an unnamed file. In a container, /dev/shm is small and not executable, and /tmp is on a disk. */
int open64(const char *path, int flags, ...)
{
    if ((flags & O_TMPFILE) == O_TMPFILE)
        return memfd_create("guest", MFD_CLOEXEC);
    va_list rest;
    va_start(rest, flags);
    mode_t mode = flags & O_CREAT ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return next_open64(path, flags, mode);
}

/* Ends the guest's programs with their kernel. Without their tracer, they would make their system calls on the host. */
long ptrace(int request, int pid, unsigned long address, unsigned long data)
{
    if (request == PTRACE_SETOPTIONS || request == PTRACE_OLDSETOPTIONS)
        data |= PTRACE_O_EXITKILL;
    return next_ptrace(request, pid, address, data);
}
