/* Makes system calls in the namespaces of a jail. `npm run native` compiles this file; enter.ts calls it. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <sched.h>
#include <signal.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

struct task {
    /* Descriptors of the user namespace, and of a namespace that it owns; -1: it stays. Root needs no user namespace. */
    int users, namespace;
    int (*call)(const struct task *);
    const void *data;
    int argument;
    /* A negative errno after a failure. */
    int result;
};

/* The arguments of socket(2). */
struct socket_kind {
    int domain, type, protocol;
};

/* `list` has the name and the line of each setting as strings, and ends with an empty name. `differed` gets a flag for each. */
struct settings {
    const char *list;
    char *differed;
    /* Path of the jail's own /proc; NULL: there is none. */
    const char *jail_proc;
};

/* `attributes` is a struct mount_attr, which older headers lack. */
struct bind {
    const char *folder;
    const void *attributes;
};
enum { mount_attributes_bytes = 32 };

typedef int open_function(int folder, const char *path, int flags);

static int child(void *argument)
{
    struct task *task = argument;
    int failed = (task->users >= 0 && setns(task->users, CLONE_NEWUSER)) ||
                 (task->namespace >= 0 && setns(task->namespace, 0));
    int result = failed ? -1 : task->call(task);
    task->result = result < 0 ? -errno : result;
    return 0;
}

/*
 * A process with threads cannot enter a user namespace. So a child does, which shares memory and descriptors, and has
 * ended on return. It stays outside of the jail's PID namespace, so no program of the jail can reach it.
 */
static int run(struct task task)
{
    _Alignas(16) char stack[32768];
    sigset_t all, before;
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    task.result = -EINTR;
    int pid = clone(child, stack + sizeof stack, CLONE_VM | CLONE_FILES | CLONE_VFORK, &task);
    if (pid < 0)
        task.result = -errno;
    else
        waitpid(pid, 0, __WALL);
    sigprocmask(SIG_SETMASK, &before, 0);
    return task.result;
}

static int new_socket(const struct task *task)
{
    const struct socket_kind *kind = task->data;
    return socket(kind->domain, kind->type | SOCK_CLOEXEC, kind->protocol);
}

static int new_network(const struct task *task)
{
    (void)task;
    return unshare(CLONE_NEWUSER | CLONE_NEWNET) ? -1 : open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
}

static int open_below(int folder, const char *path, int flags)
{
    return openat(folder, path, flags | O_CLOEXEC);
}

/* Fails with EXDEV where a guest has mounted something else. */
static int open_in_same_mount(int folder, const char *path, int flags)
{
    struct open_how how = {.flags = flags | O_CLOEXEC, .resolve = RESOLVE_NO_XDEV | RESOLVE_NO_SYMLINKS};
    return syscall(SYS_openat2, folder, path, &how, sizeof how);
}

/*
 * Opens sys/net in the /proc of a jail; -1: the guest has replaced or protected it. In a shared /proc, the kernel compares the
 * names in this folder with those of all other namespaces. Among 5,000 machines, that takes longer than the rest of a start.
 */
static int open_jail_settings(const char *path)
{
    int proc = path ? open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC) : -1;
    if (proc < 0)
        return -1;
    struct statfs system;
    int is_usable = !fstatfs(proc, &system) && system.f_type == PROC_SUPER_MAGIC && !(system.f_flags & ST_RDONLY);
    int folder = is_usable ? open_in_same_mount(proc, "sys/net", O_PATH) : -1;
    close(proc);
    return folder;
}

/*
 * Reads first, because a write can take the lock of all namespaces' interfaces, and also changes other settings. Returns 1 if
 * the value has differed.
 */
static int write_setting(open_function *open_file, int folder, const char *name, const char *line)
{
    int file = open_file(folder, name, O_RDWR);
    if (file < 0)
        return errno == ENOENT || errno == EACCES || errno == EXDEV ? 0 : -1;
    char present[64];
    ssize_t length = strlen(line);
    int is_equal = read(file, present, sizeof present) == length && !memcmp(present, line, length);
    int failed = !is_equal && pwrite(file, line, length, 0) < 0;
    int is_refused = errno == EPERM || errno == EINVAL || errno == ENOENT;
    close(file);
    return failed && !is_refused ? -1 : !is_equal;
}

/* Returns the length of a name's folder, with its last slash. */
static size_t folder_length(const char *name)
{
    const char *slash = strrchr(name, '/');
    return slash ? (size_t)(slash + 1 - name) : 0;
}

/* Settings of one folder share its descriptor. */
static int write_each_setting(const struct task *task)
{
    const struct settings *settings = task->data;
    int root = open_jail_settings(settings->jail_proc);
    open_function *open_file = root >= 0 ? open_in_same_mount : open_below;
    if (root < 0)
        root = open("/proc/sys/net", O_PATH | O_CLOEXEC);
    if (root < 0)
        return -1;
    char opened[256] = "";
    int folder = -1, result = 0;
    char *differed = settings->differed;
    for (const char *name = settings->list; *name && result >= 0;) {
        const char *line = name + strlen(name) + 1;
        size_t length = folder_length(name);
        if (length < sizeof opened && (length != strlen(opened) || memcmp(opened, name, length))) {
            if (folder >= 0)
                close(folder);
            memcpy(opened, name, length);
            opened[length] = 0;
            folder = open_file(root, opened, O_PATH);
        }
        int has_folder = length < sizeof opened && folder >= 0;
        result = write_setting(open_file, has_folder ? folder : root, has_folder ? name + length : name, line);
        *differed++ = result > 0;
        name = line + strlen(line) + 1;
    }
    if (folder >= 0)
        close(folder);
    close(root);
    return result;
}

static int open_tun(const struct task *task)
{
    (void)task;
    return open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
}

/* Works in a mount namespace that ends with the child. There it covers /proc, which every host has. */
static int build_sysfs(const struct task *task)
{
    (void)task;
    const int flags = MS_NOSUID | MS_NODEV | MS_NOEXEC;
    umask(0);
    if (unshare(CLONE_NEWNS) || mount(0, "/proc", 0, MS_PRIVATE, 0) || mount("sysfs", "/proc", "tmpfs", flags, 0) ||
        chdir("/proc") || mkdir("whole", 0700) || mount("sysfs", "whole", "sysfs", flags, 0) || mkdir("view", 0755) ||
        mkdir("view/class", 0755) || mkdir("view/class/net", 0755) || mkdir("view/devices", 0755) ||
        mkdir("view/devices/virtual", 0755) || mkdir("view/devices/virtual/net", 0755) ||
        mount("whole/class/net", "view/class/net", 0, MS_BIND, 0) ||
        mount("whole/devices/virtual/net", "view/devices/virtual/net", 0, MS_BIND, 0))
        return -1;
    /* The C library has a function for this call only from version 2.36 on. */
    return syscall(SYS_open_tree, AT_FDCWD, "view", OPEN_TREE_CLONE | AT_RECURSIVE | O_CLOEXEC);
}

/* An ordinary user has the right to copy a mount only in namespaces of its own, which end with the child. */
static int copy_mounts(const struct task *task)
{
    const struct bind *bind = task->data;
    const int whole = AT_EMPTY_PATH | AT_RECURSIVE;
    struct open_how how = {.flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS};
    if (getuid() != 0 && unshare(CLONE_NEWUSER | CLONE_NEWNS))
        return -1;
    int folder = syscall(SYS_openat2, AT_FDCWD, bind->folder, &how, sizeof how);
    if (folder < 0)
        return -1;
    int copy = syscall(SYS_open_tree, folder, "", whole | OPEN_TREE_CLONE | O_CLOEXEC);
    close(folder);
    if (copy < 0 || !syscall(SYS_mount_setattr, copy, "", whole, bind->attributes, mount_attributes_bytes))
        return copy;
    close(copy);
    return -1;
}

/* The filter of a slice denies move_mount(2). Only the daemon mounts single files. */
static int move(const struct task *task)
{
    if (!fchdir(task->argument))
        return mount(".", task->data, 0, MS_MOVE, 0);
    if (errno != ENOTDIR)
        return -1;
    return syscall(SYS_move_mount, task->argument, "", AT_FDCWD, task->data, MOVE_MOUNT_F_EMPTY_PATH);
}

int create_network(void)
{
    return run((struct task){-1, -1, new_network, 0, -1, 0});
}

int open_socket(int users, int network, int domain, int type, int protocol)
{
    struct socket_kind kind = {domain, type, protocol};
    return run((struct task){users, network, new_socket, &kind, -1, 0});
}

int write_settings(int users, int network, const char *list, char *differed, const char *jail_proc)
{
    struct settings settings = {list, differed, jail_proc};
    return run((struct task){users, network, write_each_setting, &settings, -1, 0});
}

int open_tun_device(int users, int network)
{
    return run((struct task){users, network, open_tun, 0, -1, 0});
}

int open_sysfs(int users, int network)
{
    return run((struct task){users, network, build_sysfs, 0, -1, 0});
}

int open_bind(const char *folder, const void *attributes)
{
    struct bind bind = {folder, attributes};
    return run((struct task){-1, -1, copy_mounts, &bind, -1, 0});
}

int attach_mount(int users, int mounts, int detached, const char *path)
{
    return run((struct task){users, mounts, move, path, detached, 0});
}
