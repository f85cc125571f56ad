/* The little of a C library that copy-tree needs. A machine may have none. */
#include <linux/falloc.h>
#include <linux/fs.h>
#include <linux/inotify.h>
#include <linux/limits.h>
#include <linux/mman.h>
#include <linux/nsfs.h>
#include <linux/resource.h>
#include <linux/sched.h>
#include <linux/time.h>
/* With this macro, the next header would leave the types of files to the C library. */
#undef __GLIBC__
#include <linux/stat.h>

/* The sanitizers see neither system calls nor the bounds within a mapping. test/fuzz/copy-tree passes both to them. */
#ifdef __SANITIZE_ADDRESS__
enum { red_zone_bytes = 32 };
void set_bounds(const char *start, u64 valid_bytes, u64 room);
#else
enum { red_zone_bytes = 0 };
#define set_bounds(start, valid_bytes, room)
#endif

static u64 smaller(u64 a, u64 b)
{
    return a < b ? a : b;
}

static void copy_bytes(char *to, const char *from, u64 length)
{
    for (; length >= 16; length -= 16, to += 16, from += 16)
        __builtin_memcpy(to, from, 16);
    while (length-- > 0)
        *to++ = *from++;
}

static int compare(const char *a, const char *b)
{
    while (*a && *a == *b)
        a++, b++;
    return (unsigned char)*a - (unsigned char)*b;
}

/* Returns the rest of a text after a prefix; NULL: it has another start. */
static const char *after(const char *text, const char *prefix)
{
    while (*prefix)
        if (*text++ != *prefix++)
            return NULL;
    return text;
}

static void print(const char *text)
{
    sys(write, 2, text, length_of(text));
}

static void print_current_path(void);

static _Noreturn void fail(const char *problem)
{
    print(problem);
    print_current_path();
    print("\n");
    for (;;)
        sys(exit, 1);
}

/* Returns the result of a system call, or ends the program with its error. */
static long check(long result, const char *action)
{
    if (result >= 0)
        return result;
    print("cannot ");
    print(action);
    if (result == -ENOSPC || result == -EDQUOT)
        fail(": No space left on device");
    if (result == -EOPNOTSUPP)
        fail(": the file system does not support that");
    char number[] = {'0' + -result / 100, '0' + -result / 10 % 10, '0' + -result % 10, 0};
    print(": errno ");
    fail(number + (-result < 100) + (-result < 10));
}

static char *map(u64 bytes)
{
    return (char *)check(sys(mmap, 0, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1), "get memory");
}

/* Returns zeroed memory that is never freed. */
static void *allocate(u64 bytes)
{
    static char *next;
    static u64 left;
    u64 room = (bytes + red_zone_bytes + 7) & ~7UL;
    if (room > left)
        next = map(left = room + (1 << 18));
    set_bounds(next, bytes, room);
    left -= room;
    return (next += room) - room;
}

/* An array that grows, and may move then. */
struct list {
    char *start;
    u64 bytes, room;
};

static void append(struct list *list, const void *item, u64 bytes)
{
    if (list->bytes + bytes > list->room) {
        u64 room = 2 * list->room + bytes + 4096;
        list->start = list->start ? (char *)check(sys(mremap, list->start, list->room, room, MREMAP_MAYMOVE), "get memory") : map(room);
        list->room = room;
    }
    set_bounds(list->start, list->bytes + bytes, list->room);
    copy_bytes(list->start + list->bytes, item, bytes);
    list->bytes += bytes;
}
