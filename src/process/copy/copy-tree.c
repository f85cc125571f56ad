/*
 * Copies a folder or a disk with all its attributes. The same program runs in jails of a host and in virtual machines.
 *
 *     copy-tree send TREE [SKIPPED...]      Writes a round for each byte of its input. `l` requests the last one.
 *     copy-tree receive TREE [SKIPPED...]   Makes TREE equal to its input, and deletes all else there. Prints a line
 *                                           after each round but the last, and then compares the hashes of both trees.
 *     copy-tree create TREE                 As `receive` for a new folder. Compares no hash.
 *     copy-tree unpack TREE                 As `create`, without attributes and devices that it may not create.
 *
 * The TREE `/` is the root file system without its mounts. With `--in /proc/PID` first, TREE is in that process's jail;
 * a relative one is still in the working directory, which is a folder of that jail.
 * `npm run native` compiles this as a library with an entry point. It needs no other, so the kernel can start it.
 */
#include "../system-calls.h"
#include "system.h"

#include "entries.h"
#include "hash.h"
#include "stream.h"

#include "send.h"

#include "receive.h"

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

/* Stays outside of the jail's PID namespace, where the guest cannot reach this process, and a freeze does not stop it. */
static void enter_jail(const char *path, bool keeps_folder)
{
    int process = check(sys(openat, AT_FDCWD, path, O_DIRECTORY), "find the machine");
    int users = sys(openat, process, "ns/user", O_RDONLY), mounts = sys(openat, process, "ns/mnt", O_RDONLY);
    int folder = check(sys(openat, AT_FDCWD, ".", O_PATH), "open a folder");
    sys(close, process);
    check(sys(setns, users, CLONE_NEWUSER), "enter the machine");
    check(sys(setns, mounts, CLONE_NEWNS), "enter the machine");
    if (keeps_folder)
        change_folder(folder);
    sys(close, folder);
}

/* Returns a path of the root file system without its mounts. */
static const char *bare_root(void)
{
    check(sys(unshare, CLONE_NEWNS), "mount the root");
    check(sys(mount, "", "/", "", MS_REC | MS_PRIVATE), "mount the root");
    check(sys(mount, "/", "/proc", "", MS_BIND), "mount the root");
    return "/proc";
}

static void prepare_process(void)
{
    /* The kernel sends this signal when a program opens a file during a lease. */
    u64 blocked = 1UL << (SIGIO - 1);
    sys(rt_sigprocmask, SIG_BLOCK, &blocked, NULL, sizeof blocked);
    struct rlimit64 descriptors = {0, 0};
    sys(prlimit64, 0, RLIMIT_NOFILE, NULL, &descriptors);
    descriptors.rlim_cur = descriptors.rlim_max;
    sys(prlimit64, 0, RLIMIT_NOFILE, &descriptors, NULL);
}

/* The stack has the number of arguments, and then their addresses. */
__attribute__((used)) static void run(long *stack)
{
    static struct entry root;
    char **arguments = (char **)(stack + 2), **end = arguments + stack[0] - 1;
    if (end - arguments > 3 && compare(arguments[0], "--in") == 0) {
        enter_jail(arguments[1], arguments[3][0] != '/');
        arguments += 2;
    }
    const char *verb = end - arguments < 2 ? "" : arguments[0];
    is_sender = compare(verb, "send") == 0;
    is_lenient = compare(verb, "unpack") == 0;
    is_new = is_lenient || compare(verb, "create") == 0;
    if (!is_sender && !is_new && compare(verb, "receive") != 0)
        fail("usage: copy-tree send|receive|create|unpack TREE [SKIPPED...]");
    if (is_new)
        check(sys(mkdirat, AT_FDCWD, arguments[1], 0700), "create the folder, which must be new");
    root.name = compare(arguments[1], "/") == 0 ? bare_root() : arguments[1];
    skipped_paths = arguments + 2;
    prepare_process();
    int parent = check(sys(openat, AT_FDCWD, ".", O_PATH), "open a folder");
    if (is_sender)
        send_rounds(&root, parent);
    else
        receive_rounds(&root, parent);
    sys(exit, 0);
}
