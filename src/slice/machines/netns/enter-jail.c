/*
 * `enter-jail PID FOLDER FILTER [LIST...] -- PROGRAM [ARGUMENT...]` runs a program in the namespaces of a process, and ends as
 * that program does. It first joins the control groups of the LISTs, and closes all descriptors but the standard streams.
 * FILTER is empty, or a seccomp filter in hexadecimal digits. With an empty PID, the program only replaces this process.
 * The launcher of src/process/spawn.ts and nsenter(1) do the same, but take longer than most commands.
 * `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../../../process/system-calls.h"

#include <linux/fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

/* The user namespace is the first, because it grants the right to enter the others. Pointers would need a loader. */
static const char namespaces[][8] = {"user", "cgroup", "ipc", "uts", "net", "pid", "mnt"};
enum { namespace_count = sizeof namespaces / sizeof *namespaces };

/* See getdents64(2). */
struct folder_entry {
    u64 inode, offset;
    unsigned short bytes;
    char type, name[];
};

static void print(const char *text)
{
    sys(write, 2, text, length_of(text));
}

static _Noreturn void fail(long error, const char *action, const char *subject, int status)
{
    char number[] = {'0' + error / 100, '0' + error / 10 % 10, '0' + error % 10, '\n', 0};
    print("violin: cannot ");
    print(action);
    print(subject);
    print(error == ENOENT ? ": No such file or directory\n" : ": errno ");
    if (error != ENOENT)
        print(number + (error < 100) + (error < 10));
    for (;;)
        sys(exit, status);
}

/* Returns the result of a system call, or ends the program with its error. */
static long check(long result, const char *action, const char *subject)
{
    if (result < 0)
        fail(-result, action, subject, 1);
    return result;
}

static int open_file(int folder, const char *path, int flags)
{
    return check(sys(openat, folder, path, flags | O_CLOEXEC), "open ", path);
}

static long write_file(const char *path, const char *text)
{
    int file = sys(openat, AT_FDCWD, path, O_WRONLY);
    return file < 0 ? file : sys(write, file, text, length_of(text));
}

static void close_other_descriptors(void)
{
    int folder = open_file(AT_FDCWD, "/proc/self/fd", O_RDONLY);
    _Alignas(u64) char entries[1024];
    for (long bytes; (bytes = check(sys(getdents64, folder, entries, sizeof entries), "list descriptors", ""));)
        for (long at = 0; at < bytes; at += ((struct folder_entry *)(entries + at))->bytes) {
            int descriptor = 0;
            for (const char *digit = ((struct folder_entry *)(entries + at))->name; *digit >= '0'; digit++)
                descriptor = 10 * descriptor + *digit - '0';
            if (descriptor > 2 && descriptor != folder)
                sys(close, descriptor);
        }
    sys(close, folder);
}

/* Closes each descriptor before the program's process exists, because the jail can inspect that process. */
static void enter_namespaces(const char *pid)
{
    int processes = open_file(AT_FDCWD, "/proc", O_PATH);
    int process = open_file(processes, pid, O_PATH);
    int folder = open_file(process, "ns", O_PATH);
    int opened[namespace_count];
    for (int index = 0; index < namespace_count; index++)
        opened[index] = open_file(folder, namespaces[index], O_RDONLY);
    sys(close, processes);
    sys(close, process);
    sys(close, folder);
    for (int index = 0; index < namespace_count; index++) {
        check(sys(setns, opened[index], 0), "enter the namespace ", namespaces[index]);
        sys(close, opened[index]);
    }
}

static int value_of(char digit)
{
    return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

static void add_filter(const char *digits)
{
    struct sock_filter instructions[256];
    u64 bytes = length_of(digits) / 2;
    if (bytes == 0)
        return;
    check(bytes > sizeof instructions ? -E2BIG : 0, "read the filter", "");
    for (u64 at = 0; at < bytes; at++)
        ((unsigned char *)instructions)[at] = value_of(digits[2 * at]) << 4 | value_of(digits[2 * at + 1]);
    struct sock_fprog filter = {bytes / sizeof *instructions, instructions};
    check(sys(seccomp, SECCOMP_SET_MODE_FILTER, 0, &filter), "add the filter", "");
}

static _Noreturn void become(char **arguments, char **environment)
{
    long error = -sys(execve, *arguments, arguments, environment);
    fail(error, "run ", *arguments, error == ENOENT ? 127 : 126);
}

static void end_as(int child)
{
    int state = 0;
    check(sys(wait4, child, &state), "wait for the program", "");
    if (state & 127)
        sys(kill, sys(getpid, 0), state & 127);
    sys(exit, state & 127 ? 128 + (state & 127) : state >> 8);
}

/* The stack has the number of arguments, their addresses, and those of the environment. */
__attribute__((used)) static void run(long *stack)
{
    char **arguments = (char **)(stack + 1), **environment = arguments + stack[0] + 1;
    const char *pid = arguments[1], *folder = arguments[2];
    add_filter(arguments[3]);
    for (arguments += 4; **arguments != '-'; arguments++)
        check(write_file(*arguments, "0"), "join ", *arguments);
    arguments++;
    if (!*pid) {
        close_other_descriptors();
        become(arguments, environment);
    }
    /* If memory runs out, the kernel kills the program before the slice and its virtual machines. */
    write_file("/proc/self/oom_score_adj", "800");
    /* Also closes the files that were just written. */
    close_other_descriptors();
    enter_namespaces(pid);
    check(sys(chdir, folder), "enter the folder ", folder);
    /* Not vfork(2): through shared memory, the jail could control this process, which stays outside of its PID namespace. */
    int child = check(sys(clone, SIGCHLD), "start ", *arguments);
    if (child > 0)
        end_as(child);
    become(arguments, environment);
}
