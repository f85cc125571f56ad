/*
 * `port-relay SOURCE PIPE [SOURCE PIPE]...` passes the reports and the output of a virtual machine to its control port, which is the
 * standard output (src/slice/machines/virtual/agent.ts). Only one process can open that port, so all others write to named pipes.
 * The relay creates those that are missing, and then continues in the background.
 *
 * Reports pass unchanged. A piece of output follows the line `output SOURCE BYTES`. Output precedes every report that was written after it.
 * `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../process/system-calls.h"

#include <linux/fcntl.h>
#include <linux/poll.h>
#include <linux/stat.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

enum {
    /* The slice does not freeze a process whose descriptor 0 is the pipe of the reports (src/slice/machines/virtual/pause.sh). */
    reports = 0,
    port = 1,
    max_pipes = 4,
    /* The agent writes to the port, too. It cannot interrupt a write of up to 32 KiB. */
    header_bytes = 32,
    piece_bytes = 32768 - header_bytes,
    /* This many pieces empty a pipe of the usual size. */
    pieces_per_pipe = 3,
    /* Waking for each line would halve the speed of a server that logs each request. */
    gather_ms = 2,
};

static _Noreturn void end(int status)
{
    for (;;)
        sys(exit, status);
}

/* As a reader and writer, the relay spares all writers a SIGPIPE, and itself an end of file. */
static int open_pipe(const char *path, int mode)
{
    sys(mknod, path, S_IFIFO | mode, 0);
    int pipe = sys(open, path, O_RDWR | O_NONBLOCK);
    if (pipe < 0)
        end(1);
    return pipe;
}

static void send(const char *bytes, long count)
{
    for (long written; count > 0; bytes += written, count -= written)
        if ((written = sys(write, port, bytes, count)) < 0)
            end(1);
}

/* Returns the start of a text that it has put before `next`. */
static char *prepend(char *next, const char *text)
{
    for (u64 length = length_of(text); length > 0;)
        *--next = text[--length];
    return next;
}

/* Sends one piece of a pipe's content, and returns its size. */
static long send_piece(int pipe, const char *source)
{
    static char message[header_bytes + piece_bytes];
    char *piece = message + header_bytes;
    long count = sys(read, pipe, piece, piece_bytes);
    if (count <= 0)
        return 0;
    char *start = prepend(piece, "\n");
    for (long rest = count; rest > 0; rest /= 10)
        *--start = '0' + rest % 10;
    start = prepend(prepend(prepend(start, " "), source), "output ");
    send(start, piece + count - start);
    return count;
}

/* Sends the content of a pipe. Returns whether its writer is about to wait for room. */
static bool send_output(int pipe, const char *source)
{
    int pieces = 0;
    while (pieces < pieces_per_pipe && send_piece(pipe, source) == piece_bytes)
        pieces++;
    return pieces > 0;
}

/* `events` has the reports, and then the pipes. `pairs` has the source and the path of each pipe. */
static _Noreturn void relay(struct pollfd *events, int pipes, char **pairs)
{
    /* Holds all that the pipe can contain, so that no output is sent inside a line. */
    static char lines[65536];
    for (;;) {
        sys(poll, events, 1 + pipes, -1);
        long count = events[0].revents ? sys(read, reports, lines, sizeof lines) : 0;
        bool is_busy = false;
        for (int pipe = 0; pipe < pipes; pipe++)
            if (count > 0 || events[1 + pipe].revents)
                is_busy |= send_output(events[1 + pipe].fd, pairs[2 * pipe]);
        send(lines, count);
        if (!is_busy && count == 0)
            sys(poll, events, 1, gather_ms);
    }
}

/* The stack has the number of arguments and their addresses. */
__attribute__((used)) static void run(long *stack)
{
    char **pairs = (char **)(stack + 2);
    int pipes = (stack[0] - 1) / 2;
    if (pipes > max_pipes)
        end(1);
    sys(umask, 0);
    sys(close, reports);
    struct pollfd events[1 + max_pipes] = {{open_pipe("/run/violin/out", 0644), POLLIN, 0}};
    /* Programs of other users open their output again as /dev/stdout. */
    for (int pipe = 0; pipe < pipes; pipe++)
        events[1 + pipe] = (struct pollfd){open_pipe(pairs[2 * pipe + 1], 0666), POLLIN, 0};
    int child = sys(fork, 0);
    if (child != 0)
        end(child < 0);
    relay(events, pipes, pairs);
}
