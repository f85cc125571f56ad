/*
 * Waits in calls that Linux does not restart after a stop, each in a thread of its own. Appends the result of each
 * call to /tmp/results. SIGUSR1 interrupts the call `signalled`, and SIGUSR2 ends the others.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/sem.h>
#include <sys/socket.h>
#include <unistd.h>

enum { long_s = 600 };

static int results, poller, idle_poller, sockets[2], wakeup[2], semaphore;

static void report(const char *name, long result)
{
    dprintf(results, "%s %s\n", name, result < 0 ? strerrorname_np(errno) : result == 0 ? "0" : "ready");
}

static void handle(int number)
{
    (void)number;
}

static long wait_in(const char *call)
{
    struct epoll_event event;
    struct timespec limit = {long_s, 0};
    sigset_t blocked;
    sigemptyset(&blocked);
    char byte;
    if (!strcmp(call, "epoll_wait"))
        return epoll_wait(poller, &event, 1, -1);
    if (!strcmp(call, "epoll_timeout"))
        return epoll_wait(poller, &event, 1, long_s * 1000);
    if (!strcmp(call, "recv"))
        return recv(sockets[0], &byte, 1, 0);
    if (!strcmp(call, "semtimedop"))
        return semtimedop(semaphore, &(struct sembuf){0, -1, 0}, 1, &limit);
    sigaddset(&blocked, SIGUSR2);
    return epoll_pwait(idle_poller, &event, 1, -1, &blocked);
}

static void *run_thread(void *call)
{
    report(call, wait_in(call));
    return NULL;
}

int main(void)
{
    results = open("/tmp/results", O_WRONLY | O_CREAT | O_APPEND, 0644);
    signal(SIGUSR1, handle);
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGUSR1);
    sigaddset(&signals, SIGUSR2);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    struct timeval limit = {long_s, 0};
    poller = epoll_create1(0);
    idle_poller = epoll_create1(0);
    semaphore = semget(IPC_PRIVATE, 1, 0600);
    if (pipe(wakeup) || socketpair(AF_UNIX, SOCK_STREAM, 0, sockets) || semaphore < 0)
        return 1;
    epoll_ctl(poller, EPOLL_CTL_ADD, wakeup[0], &(struct epoll_event){.events = EPOLLIN});
    setsockopt(sockets[0], SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    char *calls[] = {"epoll_wait", "epoll_timeout", "recv", "semtimedop", "signalled"};
    for (size_t index = 0; index < sizeof calls / sizeof *calls; index++)
        pthread_create(&(pthread_t){0}, NULL, run_thread, calls[index]);
    sigdelset(&signals, SIGUSR1);
    report("sigtimedwait", sigtimedwait(&signals, NULL, &(struct timespec){long_s, 0}));
    if (write(wakeup[1], "", 1) < 0 || write(sockets[1], "", 1) < 0 || semop(semaphore, &(struct sembuf){0, 1, 0}, 1))
        return 1;
    pause();
}
