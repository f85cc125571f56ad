/*
 * Runs a program with the limits, capabilities and ids of a container. Busybox can set neither groups nor a bounding set.
 *
 *     launch LIMITS CAPABILITIES ADOPTS IDS PATH NAME [ARGUMENT...]
 *
 * The first four are lists of numbers, and an empty one changes nothing. LIMITS has the resource, the soft and the hard value of
 * each limit. CAPABILITIES is the mask of those that stay. With ADOPTS, the program becomes the parent of its orphaned
 * descendants. IDS has the user, the group, and then all groups.
 * `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../../process/system-calls.h"

#include <linux/capability.h>
#include <linux/prctl.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

enum { max_groups = 1024, cannot_run = 126, not_found = 127 };

static void print(const char *text)
{
    sys(write, 2, text, length_of(text));
}

static void fail(const char *program, const char *problem, int status)
{
    print(program);
    print(problem);
    sys(exit, status);
}

/* Reads a decimal number and the separator after it. */
static u64 next_number(const char **list)
{
    u64 number = 0;
    for (; **list >= '0' && **list <= '9'; ++*list)
        number = 10 * number + (**list - '0');
    if (**list)
        ++*list;
    return number;
}

/* Root of a user namespace cannot raise a hard limit. The program then gets the highest possible values. */
static void set_limits(const char *list)
{
    while (*list) {
        u64 resource = next_number(&list), wanted[2], present[2] = {0, 0};
        for (int index = 0; index < 2; index++)
            wanted[index] = next_number(&list);
        if (!sys(prlimit64, 0, resource, wanted) || sys(prlimit64, 0, resource, 0, present))
            continue;
        for (int index = 0; index < 2; index++)
            if (wanted[index] > present[1])
                wanted[index] = present[1];
        sys(prlimit64, 0, resource, wanted);
    }
}

/* After its next `execve`, root has the capabilities of its bounding and inheritable sets. */
static bool keep_capabilities(const char *list)
{
    if (!*list)
        return true;
    u64 mask = next_number(&list);
    for (u64 number = 0; sys(prctl, PR_CAPBSET_READ, number) >= 0; number++)
        if (!(mask >> number & 1) && sys(prctl, PR_CAPBSET_DROP, number))
            return false;
    struct __user_cap_header_struct header = {_LINUX_CAPABILITY_VERSION_3, 0};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (sys(capget, &header, sets))
        return false;
    sets[0].inheritable = sets[1].inheritable = 0;
    return !sys(capset, &header, sets);
}

static bool set_ids(const char *list)
{
    if (!*list)
        return true;
    u64 user = next_number(&list), group = next_number(&list), count = 0;
    unsigned groups[max_groups];
    while (*list && count < max_groups)
        groups[count++] = next_number(&list);
    return !sys(setgroups, count, groups) && !sys(setgid, group) && !sys(setuid, user);
}

/* The stack has the number of arguments, their addresses, and then those of the environment. */
__attribute__((used)) static void run(long *stack)
{
    const char **words = (const char **)(stack + 1), **environment = words + stack[0] + 1;
    if (stack[0] < 7)
        fail("launch", ": too few arguments\n", cannot_run);
    const char *path = words[5], *name = words[6];
    set_limits(words[1]);
    if (!keep_capabilities(words[2]))
        fail(name, ": its capabilities cannot be dropped\n", cannot_run);
    if (*words[3])
        sys(prctl, PR_SET_CHILD_SUBREAPER, 1);
    if (!set_ids(words[4]))
        fail(name, ": the machine lacks the id of its user or of a group\n", cannot_run);
    long error = -sys(execve, path, words + 6, environment);
    /* As in a shell, a script needs no `#!`. */
    if (error == ENOEXEC) {
        words[5] = "/bin/sh";
        words[6] = path;
        error = -sys(execve, words[5], words + 5, environment);
    }
    if (error == ENOENT)
        fail(name, ": not found\n", not_found);
    fail(name, error == EACCES ? ": Permission denied\n" : ": cannot be executed\n", cannot_run);
}
