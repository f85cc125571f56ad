/*
 * `session-server SCRIPT [INIT]` serves the sessions without a terminal in a virtual machine. It prints its process id, and
 * continues in the background. Its input is a named pipe, on which src/guest/requests writes a line for each session:
 * `ID IN OUT ERR`, with the numbers of the ports. SCRIPT is src/guest/session. Sessions run in the namespaces of the process INIT.
 *
 * A session has two processes: its program, and a leader that copies its streams and reports the exit status. The program
 * cannot be the leader, because setsid(2) and setpgid(2) would then fail in it. Only the leader opens the ports, so background
 * programs cannot keep them in use.
 * `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../process/system-calls.h"

#include <linux/fcntl.h>
#include <linux/poll.h>
#include <linux/signalfd.h>
#include <linux/time_types.h>
#include <linux/wait.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

#define STATE "/run/violin/"
#define bit_of(signal) (1UL << ((signal) - 1))
/* Joins strings. The result lasts until the end of the block. */
#define joined(...) join((char[128]){0}, (const char *[]){__VA_ARGS__, NULL})

/* The slice does not freeze a process whose descriptor 0 is the pipe of the reports (src/slice/machines/virtual/pause.sh). */
enum { server_reports = 0, server_requests = 3, failed_status = 125 };

struct request {
    char line[64];
    const char *id, *ports[3];
};

static const char *script, *init;
static char **environment;

static const char *join(char *to, const char **parts)
{
    for (char *end = to; *parts; parts++)
        for (const char *from = *parts; *from && end < to + 127;)
            *end++ = *from++;
    return to;
}

static const char *decimal(unsigned number)
{
    static char digits[11];
    char *start = digits + 10;
    do
        *--start = '0' + number % 10;
    while (number /= 10);
    return start;
}

static _Noreturn void end(int status)
{
    for (;;)
        sys(exit, status);
}

static int open_file(const char *path, int flags)
{
    return sys(openat, AT_FDCWD, path, flags | O_CLOEXEC, 0644);
}

static bool write_all(int to, const char *bytes, long count)
{
    for (long written; count > 0; bytes += written, count -= written)
        if ((written = sys(write, to, bytes, count)) < 0)
            return false;
    return true;
}

static void write_text(int to, const char *text)
{
    write_all(to, text, length_of(text));
}

static void write_file(const char *path, const char *text)
{
    int file = open_file(path, O_WRONLY | O_CREAT | O_TRUNC);
    write_text(file, text);
    sys(close, file);
}

static void set_handler(int signal, __sighandler_t handler)
{
    struct sigaction action = { .sa_handler = handler };
    sys(rt_sigaction, signal, &action, NULL, sizeof(u64));
}

static void block_signals(u64 signals)
{
    sys(rt_sigprocmask, SIG_SETMASK, &signals, NULL, sizeof signals);
}

static void enter_init(const char *kind)
{
    if (!init)
        return;
    int namespace = open_file(joined("/proc/", init, "/ns/", kind), O_RDONLY);
    if (sys(setns, namespace, 0) < 0)
        end(1);
    sys(close, namespace);
}

/* Returns the process id, or a negative error. */
static __attribute__((noinline)) int start_program(int input, int output, int errors)
{
    const char *arguments[] = {script, NULL};
    /* Not through a function: its return in the child would change the stack of the parent. */
    long pid = __NR_vfork;
    __asm__ volatile("syscall" : "+a"(pid) : : "rcx", "r11", "memory");
    if (pid != 0)
        return pid;
    sys(dup2, input, 0);
    sys(dup2, output, 1);
    sys(dup2, errors, 2);
    block_signals(0);
    sys(execve, script, arguments, environment);
    end(failed_status);
}

static bool is_connected(int port)
{
    struct pollfd events = {port, 0, 0};
    return sys(poll, &events, 1, 0) == 0;
}

/*
 * Waits until the kernel has noticed that the slice opened the ports. The first bytes of the input can arrive earlier, and a
 * program would read an end of file after them. The slice ends the input only after `started`. A slice of release 0.5.0
 * does not wait for that, so the wait for the input has a limit.
 */
static void await_connection(const int ports[3])
{
    struct __kernel_old_timespec pause = { .tv_nsec = 1000000 };
    for (int pauses_left = 1000; !is_connected(ports[2]) || (!is_connected(ports[0]) && pauses_left-- > 0);)
        sys(nanosleep, &pause, NULL);
}

/* What the leader waits for. The first three are the pipes of the program's streams. */
enum { input_pipe, output_pipe, errors_pipe, input_port, signal_file, event_count };

/* Input that its pipe has not taken yet. */
static struct {
    char bytes[65536];
    long start, end;
    bool is_last;
} input;

static void stop_watching(struct pollfd *event)
{
    sys(close, event->fd);
    event->fd = -1;
}

/* Copies input without waiting, because the program may have to write before it reads. A read from a port returns only one page. */
static void copy_input(struct pollfd events[event_count])
{
    if (input.start == input.end) {
        input.start = input.end = 0;
        long count = 1;
        while (count > 0 && input.end < (long)sizeof input.bytes)
            if ((count = sys(read, events[input_port].fd, input.bytes + input.end, sizeof input.bytes - input.end)) > 0)
                input.end += count;
        input.is_last = count <= 0 && count != -EAGAIN;
    }
    long written = sys(write, events[input_pipe].fd, input.bytes + input.start, input.end - input.start);
    if (written > 0)
        input.start += written;
    bool is_waiting = input.start < input.end;
    events[input_pipe].events = is_waiting ? POLLOUT : 0;
    events[input_port].events = is_waiting ? 0 : POLLIN;
    if (events[input_pipe].revents & POLLERR || (input.is_last && !is_waiting))
        stop_watching(events + input_pipe);
}

/* Empties the pipe, even one of the largest size. Without a port, discards the output. */
static void copy_output(struct pollfd *pipe, int port)
{
    static char bytes[1 << 20];
    long count = sys(read, pipe->fd, bytes, sizeof bytes);
    if (count == -EAGAIN)
        return;
    if (count <= 0 || (port >= 0 && !write_all(port, bytes, count)))
        stop_watching(pipe);
}

static void report_exit(int reports, const char *id, int status)
{
    /* The files of a command that has ended survive the end of the slice. In a test of crashes, that would hide lost writes. */
    if (sys(access, "/violin/keep", 0) == 0 && sys(access, "/violin/linux-writeback", 0) != 0
        && sys(access, "/violin/disk-fault", 0) != 0)
        sys(sync, 0);
    sys(unlink, joined(STATE, id, ".sid"));
    write_text(reports, joined("exit ", id, " ", decimal(status), "\n"));
}

/* Copies the streams until the program has ended, and returns its exit status. */
static int supervise(int program, struct pollfd events[event_count], const int ports[3])
{
    for (;;) {
        /* A port that the slice has closed would end each wait at once. */
        events[input_port].fd = events[input_pipe].fd >= 0 && events[input_port].events ? ports[0] : -1;
        if (sys(poll, events, event_count, -1) < 0)
            continue;
        if (events[input_pipe].revents || events[input_port].revents)
            copy_input(events);
        struct signalfd_siginfo signal = {0};
        if (events[signal_file].revents)
            sys(read, events[signal_file].fd, &signal, sizeof signal);
        int state = 0;
        bool has_ended = signal.ssi_signo == SIGCHLD && sys(wait4, program, &state, WNOHANG) > 0;
        for (int stream = output_pipe; stream <= errors_pipe; stream++)
            if (has_ended || events[stream].revents)
                copy_output(events + stream, ports[stream]);
        if (has_ended)
            return state & 127 ? 128 + (state & 127) : state >> 8;
        /* The caller has disconnected. The input stays open, so that no program takes a part of it for the whole. */
        if (signal.ssi_signo == SIGHUP)
            for (int stream = output_pipe; stream <= errors_pipe; stream++)
                stop_watching(events + stream);
    }
}

/* Reads the output of background programs until they close it. They would die of SIGPIPE without a reader. */
static void discard_output(struct pollfd outputs[2])
{
    while (outputs[0].fd >= 0 || outputs[1].fd >= 0)
        if (sys(poll, outputs, 2, -1) > 0)
            for (int stream = 0; stream < 2; stream++)
                if (outputs[stream].revents)
                    copy_output(outputs + stream, -1);
}

static void lead_session(const struct request *request)
{
    const char *id = request->id;
    /*
     * A signal to all processes of a session ends only its programs. The server must not block SIGTERM, because systemd would
     * wait for it at a shutdown.
     */
    block_signals(bit_of(SIGCHLD) | bit_of(SIGHUP) | bit_of(SIGINT) | bit_of(SIGQUIT) | bit_of(SIGTERM) | bit_of(SIGPIPE));
    enter_init("mnt");
    set_handler(SIGCHLD, SIG_DFL);
    write_file(joined(STATE, id, ".sid"), joined(decimal(sys(setsid, 0)), "\n"));
    write_file("/proc/self/oom_score_adj", "0");
    int reports = sys(fcntl, server_reports, F_DUPFD_CLOEXEC, 3);
    sys(close, server_requests);
    sys(close, 0);

    /* Programs get pipes, because they may open their streams again, and a port can be opened only once. */
    int ports[3], pipes[3][2];
    struct pollfd events[event_count];
    for (int stream = 0; stream < 3; stream++) {
        bool is_input = stream == input_pipe;
        ports[stream] = open_file(joined("/dev/vport0p", request->ports[stream]), is_input ? O_RDONLY | O_NONBLOCK : O_WRONLY);
        if (ports[stream] < 0 || sys(pipe2, pipes[stream], O_CLOEXEC) < 0)
            return report_exit(reports, id, failed_status);
        events[stream] = (struct pollfd){pipes[stream][is_input], is_input ? 0 : POLLIN, 0};
        sys(fcntl, events[stream].fd, F_SETFL, O_NONBLOCK);
    }
    u64 watched = bit_of(SIGCHLD) | bit_of(SIGHUP);
    events[input_port] = (struct pollfd){ports[0], POLLIN, 0};
    events[signal_file] = (struct pollfd){sys(signalfd4, -1, &watched, sizeof watched, SFD_CLOEXEC), POLLIN, 0};
    await_connection(ports);
    write_text(reports, joined("started ", id, "\n"));
    int program = events[signal_file].fd < 0 ? -1 : start_program(pipes[0][0], pipes[1][1], pipes[2][1]);
    if (program < 0)
        return report_exit(reports, id, failed_status);
    for (int stream = 0; stream < 3; stream++)
        sys(close, pipes[stream][stream != input_pipe]);
    report_exit(reports, id, supervise(program, events, ports));
    stop_watching(events + input_pipe);
    for (int stream = 0; stream < 3; stream++)
        sys(close, ports[stream]);
    discard_output(events + output_pipe);
}

/* Each request is padded to the size of `line`, so that one call reads exactly one. */
static bool read_request(struct request *request)
{
    if (sys(read, server_requests, request->line, sizeof request->line) != sizeof request->line)
        return false;
    char *next = request->line, *last = next + sizeof request->line - 1;
    for (int word = 0; word < 4; word++) {
        *(word == 0 ? &request->id : request->ports + word - 1) = next;
        while (next < last && *next != ' ')
            next++;
        *next = 0;
        next += next < last;
    }
    return true;
}

static void become_server(void)
{
    sys(dup2, 0, server_requests);
    sys(close, 0);
    if (sys(open, STATE "out", O_RDWR) != server_reports)
        end(1);
    int server = sys(fork, 0);
    if (server > 0)
        write_text(1, decimal(server));
    if (server != 0)
        end(server < 0);
    sys(setsid, 0);
    /* A system may have passed further descriptors to the agent. */
    for (int descriptor = server_requests + 1; descriptor < 256; descriptor++)
        sys(close, descriptor);
    sys(dup2, 2, 1);
    /* The kernel reaps the leaders. */
    set_handler(SIGCHLD, SIG_IGN);
    enter_init("pid");
}

/* The stack has the number of arguments, their addresses, and those of the environment. */
__attribute__((used)) static void run(long *stack)
{
    char **arguments = (char **)(stack + 1);
    script = arguments[1];
    init = arguments[2];
    environment = arguments + stack[0] + 1;
    become_server();
    for (struct request request; read_request(&request);)
        if (sys(fork, 0) == 0) {
            lead_session(&request);
            end(0);
        }
    end(1);
}
