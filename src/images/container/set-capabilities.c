/*
 * `set-capabilities HEX PATH...` sets the attribute security.capability of files, which busybox cannot. Container images
 * that have capabilities get this program (attributes.ts). `npm run native` compiles it; the library has an entry point
 * and needs no other, so the kernel can start it.
 */
#include <sys/syscall.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

static long call(long number, long a, long b, long c, long d)
{
    register long fourth __asm__("r10") = d;
    register long fifth __asm__("r8") = 0;
    __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(fourth), "r"(fifth) : "rcx", "r11", "memory");
    return number;
}

static int digit(char letter)
{
    return letter <= '9' ? letter - '0' : letter - 'a' + 10;
}

/* The stack has the number of arguments, and then their addresses. */
__attribute__((used)) static void run(long *stack)
{
    char **arguments = (char **)(stack + 1);
    unsigned char value[24];
    unsigned length = 0;
    long status = stack[0] < 3;
    if (status == 0)
        for (const char *at = arguments[1]; at[0] && at[1] && length < sizeof value; at += 2)
            value[length++] = digit(at[0]) << 4 | digit(at[1]);
    for (long index = 2; index < stack[0]; index++)
        if (call(SYS_lsetxattr, (long)arguments[index], (long)"security.capability", (long)value, length) < 0)
            status = 1;
    call(SYS_exit, status, 0, 0, 0);
}

__asm__(".text\n.globl _start\n_start: mov %rsp, %rdi\ncall run");
