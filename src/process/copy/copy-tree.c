/*
 * Copies a folder or a disk with all its attributes. The same program runs in jails of a host and in virtual machines.
 *
 *     copy-tree send TREE [SKIPPED...]      Writes a round for each byte of its input. `l` requests the last one.
 *     copy-tree changes TREE STARTED SETTLED [SKIPPED...]
 *                                           As `send`, with only the files that changed since the file STARTED did. Answers
 *                                           the byte `?` with `y` if a file changed after SETTLED, and otherwise with `n`.
 *     copy-tree receive TREE [SKIPPED...]   Makes TREE equal to its input, and deletes all else there. Prints a line
 *                                           after each round but the last, and then compares the hashes of both trees.
 *     copy-tree create TREE                 As `receive` for a new folder. Compares no hash.
 *     copy-tree unpack TREE                 As `create`, without attributes and devices that it may not create.
 *
 * The TREE `/` is the root file system without its mounts. With `--in /proc/PID` first, TREE is in that process's jail;
 * a relative one is still in the working directory, which is a folder of that jail. With `--in -`, descriptor 3 is the
 * mount namespace of a jail, whose processes may have ended.
 * `npm run native` compiles this as a library with an entry point. It needs no other, so the kernel can start it.
 */
#include "../system-calls.h"
#include "system.h"

#include "entries.h"
#include "hash.h"
#include "stream.h"

#include "changes.h"

#include "send.h"

#include "receive.h"

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

/* Returns the descriptor of a namespace of a process. */
static int open_namespace(const char *process_path, const char *name)
{
    int process = check(sys(openat, AT_FDCWD, process_path, O_DIRECTORY), "find the machine");
    int namespace = sys(openat, process, name, O_RDONLY);
    sys(close, process);
    return namespace;
}

/* Stays outside of the jail's PID namespace, where the guest cannot reach this process, and a freeze does not stop it. */
static void enter_jail(const char *path, bool keeps_folder)
{
    bool is_inherited = compare(path, "-") == 0;
    int mounts = is_inherited ? 3 : open_namespace(path, "ns/mnt");
    int users = is_inherited ? sys(ioctl, mounts, NS_GET_USERNS) : open_namespace(path, "ns/user");
    int folder = check(sys(openat, AT_FDCWD, ".", O_PATH), "open a folder");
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
    sends_only_changes = compare(verb, "changes") == 0 && end - arguments >= 4;
    is_sender = sends_only_changes || compare(verb, "send") == 0;
    is_lenient = compare(verb, "unpack") == 0;
    is_new = is_lenient || compare(verb, "create") == 0;
    if (!is_sender && !is_new && compare(verb, "receive") != 0)
        fail("usage: copy-tree send|changes|receive|create|unpack TREE [SKIPPED...]");
    if (is_new)
        check(sys(mkdirat, AT_FDCWD, arguments[1], 0700), "create the folder, which must be new");
    root.name = compare(arguments[1], "/") == 0 ? bare_root() : arguments[1];
    if (sends_only_changes)
        read_marks(arguments[2], arguments[3]);
    skipped_paths = arguments + (sends_only_changes ? 4 : 2);
    prepare_process();
    int parent = check(sys(openat, AT_FDCWD, ".", O_PATH), "open a folder");
    if (is_sender)
        send_rounds(&root, parent);
    else
        receive_rounds(&root, parent);
    sys(exit, 0);
}
