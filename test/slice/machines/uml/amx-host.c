/*
 * Runs a command as on a processor with AMX: PTRACE_SETREGSET of NT_X86_XSTATE fails with EFAULT if its buffer is
 * shorter than the 11008 bytes of that processor's registers. Prints how many calls failed.
 */
#define _GNU_SOURCE
#include <elf.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/ptrace.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUIRE(field, value, skip) \
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field)), BPF_JUMP(BPF_JMP | BPF_JEQ, value, 0, skip)

/* Answers one call, and returns 1 if it was rejected. */
static int answer(int listener)
{
    struct seccomp_notif call = { 0 };
    struct iovec buffer = { 0 };
    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call) < 0)
        return 0;
    struct iovec here = { &buffer, sizeof buffer }, there = { (void *)call.data.args[3], sizeof buffer };
    process_vm_readv(call.pid, &here, 1, &there, 1, 0);
    int is_short = buffer.iov_len < 11008;
    struct seccomp_notif_resp response = {
        .id = call.id, .error = is_short ? -EFAULT : 0, .flags = is_short ? 0 : SECCOMP_USER_NOTIF_FLAG_CONTINUE
    };
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
    return is_short;
}

int main(int argc, char **argv)
{
    struct sock_filter filter[] = {
        REQUIRE(nr, SYS_ptrace, 5), REQUIRE(args[0], PTRACE_SETREGSET, 3), REQUIRE(args[2], NT_X86_XSTATE, 1),
        BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF), BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)
    };
    struct sock_fprog program = { sizeof filter / sizeof *filter, filter };
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
    if (argc < 2 || listener < 0)
        return perror("seccomp"), 2;
    pid_t child = fork();
    if (child == 0)
        return execvp(argv[1], argv + 1), perror("exec"), 2;
    int status, rejected = 0;
    while (waitpid(child, &status, WNOHANG) == 0)
        if (poll(&(struct pollfd){ listener, POLLIN, 0 }, 1, 50) > 0)
            rejected += answer(listener);
    printf("rejected %d\n", rejected);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
