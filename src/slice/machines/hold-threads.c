/*
 * Stops processes as a debugger does, so that neither they nor their parents get a signal.
 *
 *     hold-threads PID...
 *
 * It leaves a process behind, and they continue when that one ends. It prints the id of that process when they have stopped, or
 * nothing if it could take no thread. `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../../process/system-calls.h"

#include <linux/fcntl.h>
#include <linux/ptrace.h>
#include <linux/time_types.h>
#include <linux/wait.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

/* A thread that has not stopped after these polls waits in the kernel. It stops before its next instruction. */
enum { max_polls = 1000, poll_ns = 1000000 };

struct folder_entry {
    u64 inode, offset;
    unsigned short length;
    unsigned char type;
    char name[];
};

/* Returns 0 for the names `.` and `..`. */
static long number_of(const char *text)
{
    long number = 0;
    for (; *text >= '0' && *text <= '9'; text++)
        number = 10 * number + (*text - '0');
    return number;
}

static void print_number(long number)
{
    char digits[24], *first = digits + sizeof digits - 1;
    for (*first = 0; number > 0; number /= 10)
        *--first = '0' + number % 10;
    sys(write, 1, first, length_of(first));
}

/* Asks the threads of a process to stop, unless they have a tracer already. Returns their number. */
static long seize_threads(const char *id)
{
    int process = sys(openat, AT_FDCWD, id, O_RDONLY), folder = sys(openat, process, "task", O_RDONLY);
    _Alignas(u64) char entries[4096];
    long count = 0;
    for (long length; (length = sys(getdents64, folder, entries, sizeof entries)) > 0;)
        for (long at = 0; at < length; at += ((struct folder_entry *)(entries + at))->length) {
            long thread = number_of(((struct folder_entry *)(entries + at))->name);
            count += thread > 0 && !sys(ptrace, PTRACE_SEIZE, thread) && !sys(ptrace, PTRACE_INTERRUPT, thread);
        }
    sys(close, folder);
    sys(close, process);
    return count;
}

#ifdef __x86_64__
/* The offsets of registers for PTRACE_PEEKUSR. */
enum { fourth_argument = 56, call_result = 80, call_number = 120 };
/* The kernel's ERESTARTNOHAND: the call starts again, or ends with EINTR if the handler of a signal runs. */
enum { restart_unless_handled = -514 };

/* Linux ends these with EINTR after a stop (signal(7)), before they have an effect. That is not true of `close` and `connect`. */
static const short repeatable_calls[] = {
    __NR_epoll_wait, __NR_epoll_pwait, __NR_epoll_pwait2, __NR_rt_sigtimedwait, __NR_semop, __NR_semtimedop,
    __NR_io_getevents, __NR_io_uring_enter, __NR_accept, __NR_accept4, __NR_sendfile, __NR_splice,
    __NR_read, __NR_readv, __NR_preadv2, __NR_recvfrom, __NR_recvmsg, __NR_recvmmsg,
    __NR_write, __NR_writev, __NR_pwritev2, __NR_sendto, __NR_sendmsg, __NR_sendmmsg,
};

static long register_of(long thread, long offset)
{
    long value = 0;
    sys(ptrace, PTRACE_PEEKUSR, thread, offset, &value);
    return value;
}

/* A repeated call would wait its whole time-out again, and so delay the timers of an event loop. After EINTR, the loop computes the rest. */
static bool awaits_timer(long thread, long number)
{
    long timeout = register_of(thread, fourth_argument);
    if (number == __NR_epoll_wait || number == __NR_epoll_pwait)
        return (int)timeout > 0;
    return number == __NR_epoll_pwait2 && timeout != 0;
}

/* Makes a stopped thread repeat the call that the stop has interrupted. */
static void restart_call(long thread)
{
    long number = register_of(thread, call_number);
    if (register_of(thread, call_result) != -EINTR || awaits_timer(thread, number))
        return;
    for (u64 index = 0; index < sizeof repeatable_calls / sizeof *repeatable_calls; index++)
        if (repeatable_calls[index] == number)
            sys(ptrace, PTRACE_POKEUSR, thread, call_result, restart_unless_handled);
}
#else
/* On arm64, the result has replaced the first argument of the call, and Linux has decided against a restart before the stop. */
static void restart_call(long thread)
{
    (void)thread;
}
#endif

/* Returns 1 if a thread has stopped or ended, 0 if none has, or a negative error. */
static long next_event(int flags)
{
    int status = 0;
    long thread = sys(wait4, -1, &status, __WALL | flags);
    if (thread <= 0)
        return thread;
    /* A thread that a signal has stopped before reports that signal instead of SIGTRAP. */
    if (status >> 8 == (PTRACE_EVENT_STOP << 8 | SIGTRAP))
        restart_call(thread);
    bool is_for_signal = (status & 0xff) == 0x7f && status >> 16 == 0;
    if (!is_for_signal)
        return 1;
    /* The signal would be lost. So the thread takes it, and stops before its handler runs. */
    sys(ptrace, PTRACE_INTERRUPT, thread);
    sys(ptrace, PTRACE_CONT, thread, 0, status >> 8);
    return 0;
}

static void wait_for_stops(long count)
{
    struct __kernel_timespec pause = {0, poll_ns};
    for (int polls = 0; count > 0 && polls < max_polls;)
        if (next_event(WNOHANG) > 0)
            count--;
        else if (!sys(nanosleep, &pause))
            polls++;
}

/* The stack has the number of arguments, and then their addresses. */
__attribute__((used)) static void run(long *stack)
{
    const char **words = (const char **)(stack + 1);
    if (sys(chdir, "/proc") || sys(clone, SIGCHLD))
        sys(exit, 0);
    sys(setsid, 0);
    long total = 0, found;
    /* A thread can start another one before it stops. */
    do {
        found = 0;
        for (long index = 1; index < stack[0]; index++)
            found += seize_threads(words[index]);
        wait_for_stops(found);
        total += found;
    } while (found > 0);
    if (total == 0)
        sys(exit, 0);
    print_number(sys(getpid, 0));
    sys(close, 1);
    /* A parent learns of the end of a process only after its tracer. */
    while (next_event(0) != -ECHILD)
        continue;
    /* No other process may get this id, because the caller will kill it. */
    for (;;)
        sys(ppoll, 0);
}
