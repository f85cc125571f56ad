/*
 * Puts the device mapper between a disk of a virtual machine and its file system. Busybox has no `dmsetup`.
 *
 *     map-disk NAME create NODE                  maps the disk NODE, and replaces NODE by the mapped disk
 *     map-disk NAME load SECTORS TARGET WORDS    replaces its table, and continues its requests
 *     map-disk NAME suspend                      holds its requests back
 *
 * No action syncs the file system. `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../../../process/system-calls.h"

#include <linux/dm-ioctl.h>
#include <linux/fcntl.h>
#include <linux/fs.h>
#include <linux/stat.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

enum { control_numbers = 10 << 8 | 236, without_sync = DM_SKIP_LOCKFS_FLAG | DM_NOFLUSH_FLAG };

struct request {
    struct dm_ioctl head;
    struct dm_target_spec target;
    char words[256];
};

static long check(long result)
{
    if (result < 0)
        sys(exit, -result);
    return result;
}

/* Returns the end of the copy. */
static char *copy(char *target, const char *text, u64 room)
{
    if (length_of(text) >= room)
        check(-ENAMETOOLONG);
    while ((*target = *text++))
        target++;
    return target;
}

/* The mounts of the machine may not have /dev yet. */
static int open_control(void)
{
    const char *path = "/violin/mapper";
    sys(mknodat, AT_FDCWD, path, S_IFCHR | 0600, control_numbers);
    return check(sys(openat, AT_FDCWD, path, O_RDWR));
}

static void send(int control, u64 command, struct request *request, const char *name, unsigned flags)
{
    for (u64 at = 0; at < sizeof request->head; at++)
        ((char *)request)[at] = 0;
    request->head.version[0] = DM_VERSION_MAJOR;
    request->head.data_size = sizeof *request;
    request->head.data_start = sizeof request->head;
    request->head.target_count = command == DM_TABLE_LOAD;
    request->head.flags = flags;
    copy(request->head.name, name, DM_NAME_LEN);
    check(sys(ioctl, control, command, request));
}

/* The request has the words of the target already. */
static void load(int control, struct request *request, const char *name, u64 sectors, const char *target)
{
    request->target.sector_start = request->target.status = request->target.next = 0;
    request->target.length = sectors;
    copy(request->target.target_type, target, DM_MAX_TYPE_NAME);
    send(control, DM_TABLE_LOAD, request, name, 0);
    send(control, DM_DEV_SUSPEND, request, name, without_sync);
}

static void create(int control, struct request *request, const char *name, const char *node)
{
    u64 bytes = 0;
    check(sys(ioctl, check(sys(openat, AT_FDCWD, node, O_RDONLY)), BLKGETSIZE64, &bytes));
    send(control, DM_DEV_CREATE, request, name, 0);
    u64 numbers = request->head.dev;
    copy(copy(request->words, node, sizeof request->words / 2), " 0", sizeof request->words / 2);
    load(control, request, name, bytes / 512, "linear");
    check(sys(unlinkat, AT_FDCWD, node, 0));
    check(sys(mknodat, AT_FDCWD, node, S_IFBLK | 0600, numbers));
}

/* The stack has the number of arguments, and then their addresses. */
__attribute__((used)) static void run(long *stack)
{
    const char **words = (const char **)(stack + 1);
    struct request request;
    char action = stack[0] < 3 ? 0 : words[2][0];
    if (action == 'c' && stack[0] == 4) {
        create(open_control(), &request, words[1], words[3]);
    } else if (action == 'l' && stack[0] == 6) {
        u64 sectors = 0;
        for (const char *digit = words[3]; *digit; digit++)
            sectors = 10 * sectors + (*digit - '0');
        copy(request.words, words[5], sizeof request.words);
        load(open_control(), &request, words[1], sectors, words[4]);
    } else if (action == 's' && stack[0] == 3) {
        send(open_control(), DM_DEV_SUSPEND, &request, words[1], DM_SUSPEND_FLAG | without_sync);
    } else {
        check(-EINVAL);
    }
    sys(exit, 0);
}
