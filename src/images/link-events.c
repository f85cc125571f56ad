/*
 * `link-events >PIPE` prints an empty line at its start, and after each change of a network interface. Busybox cannot wait
 * for such changes. `npm run native` compiles it; the library has an entry point and needs no other.
 */
#include <linux/rtnetlink.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

static long call(long number, long a, long b, long c)
{
    __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c) : "rcx", "r11", "memory");
    return number;
}

__attribute__((used)) static void run(void)
{
    struct sockaddr_nl address = { .nl_family = AF_NETLINK, .nl_groups = RTMGRP_LINK };
    long events = call(SYS_socket, AF_NETLINK, SOCK_RAW, NETLINK_ROUTE);
    if (call(SYS_bind, events, (long)&address, sizeof address) < 0)
        call(SYS_exit, 1, 0, 0);
    for (;;) {
        /* An unread line also stands for this change. */
        int unread = 0;
        call(SYS_ioctl, 1, FIONREAD, (long)&unread);
        if (unread == 0)
            call(SYS_write, 1, (long)"\n", 1);
        /* The content does not matter. An error means that events were lost, which is a change, too. */
        char ignored;
        call(SYS_read, events, (long)&ignored, 1);
    }
}

__asm__(".text\n.globl _start\n_start: call run");
