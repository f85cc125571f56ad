/*
 * `end-offloads INTERFACE` does what `ethtool -K INTERFACE tx off gro off` does, for virtual machines whose images lack that
 * program. `end-offloads merge 0|1` forbids or permits the merging of received frames on all interfaces. It sets `gro_max_size`,
 * so that a user's `gro off` stays in force.
 * `npm run native` compiles it; the library has an entry point and needs no other, so the kernel can start it.
 */
#include <linux/ethtool.h>
#include <linux/rtnetlink.h>
#include <linux/sockios.h>
#include <net/if.h>
#include <sys/socket.h>
#include <sys/syscall.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

static long call(long number, long a, long b, long c)
{
    __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c) : "rcx", "r11", "memory");
    return number;
}

static int fails_to_end(const char *name, unsigned command)
{
    struct ethtool_value value = { .cmd = command };
    struct ifreq request = { .ifr_data = (void *)&value };
    for (int at = 0; at < IFNAMSIZ - 1 && name[at]; at++)
        request.ifr_name[at] = name[at];
    return call(SYS_ioctl, call(SYS_socket, AF_INET, SOCK_DGRAM, 0), SIOCETHTOOL, (long)&request) < 0;
}

static int fails_to_limit_merging(unsigned bytes)
{
    struct {
        struct nlmsghdr header;
        struct ifinfomsg link;
        struct { struct rtattr header; unsigned value; } group, size;
    } request = {
        .header = { .nlmsg_len = sizeof request, .nlmsg_type = RTM_NEWLINK, .nlmsg_flags = NLM_F_REQUEST },
        .group = { { sizeof request.group, IFLA_GROUP }, 0 },
        .size = { { sizeof request.size, IFLA_GRO_MAX_SIZE }, bytes }
    };
    return call(SYS_write, call(SYS_socket, AF_NETLINK, SOCK_RAW, NETLINK_ROUTE), (long)&request, sizeof request) < 0;
}

/* The stack has the number of arguments, and then their addresses. */
__attribute__((used)) static void run(long *stack)
{
    const char *name = (const char *)stack[2];
    if (stack[0] == 3)
        call(SYS_exit, fails_to_limit_merging(*(const char *)stack[3] == '1' ? 65536 : 0), 0, 0);
    call(SYS_exit, stack[0] != 2 || fails_to_end(name, ETHTOOL_SGRO) || fails_to_end(name, ETHTOOL_STXCSUM), 0, 0);
}

__asm__(".text\n.globl _start\n_start: mov %rsp, %rdi\ncall run");
