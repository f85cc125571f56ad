/*
 * The entries of a tree, with what the round before has found in them. Each call names one entry of the working
 * directory and follows no link. So no link leads out of the tree, and the length of its paths has no limit.
 */

/* Each level has an open descriptor. */
enum { max_depth = 4000 };

struct block {
    u64 offset, length, hash;
};

struct entry {
    struct entry *parent, *children, *next;
    const char *name;
    unsigned depth;
    /* It is neither copied nor changed. */
    bool is_skipped;
    /* See find_changes(). */
    bool is_unchanged;
    /* The data of a file, as sent in `round`. */
    struct block *blocks;
    u64 block_count, round;
    /* See stamp_of(). */
    u64 stamp;
};

static struct entry *current;
/* Paths from the root, such as /run. NULL ends the list. */
static char **skipped_paths;

static void print_path(const struct entry *entry)
{
    if (!entry->parent)
        return;
    print_path(entry->parent);
    print("/");
    print(entry->name);
}

static void print_current_path(void)
{
    if (!current || !current->parent)
        return;
    print(", at ");
    print_path(current);
}

/* Returns the rest of a path after that of an entry; NULL: it has another start. */
static const char *after_entry(const char *path, const struct entry *entry)
{
    if (!entry->parent)
        return path;
    path = after_entry(path, entry->parent);
    return path && *path == '/' ? after(path + 1, entry->name) : NULL;
}

/* Returns the entry at a place in the list of a folder, after inserting it if that has another name. */
static struct entry *entry_at(struct entry **place, struct entry *folder, const char *name)
{
    if (*place && compare((*place)->name, name) == 0)
        return *place;
    if (folder->depth == max_depth)
        fail("folders are nested more than 4,000 deep");
    struct entry *entry = allocate(sizeof *entry + length_of(name) + 1);
    copy_bytes((char *)(entry + 1), name, length_of(name));
    entry->name = (char *)(entry + 1);
    entry->parent = folder;
    entry->depth = folder->depth + 1;
    entry->next = *place;
    for (char **path = skipped_paths; *path; path++) {
        const char *rest = after_entry(*path, entry);
        entry->is_skipped |= rest && !*rest;
    }
    return *place = entry;
}

/* Shellsort. */
static void sort_names(const char **names, u64 count)
{
    for (u64 gap = count; gap > 1;) {
        gap = gap < 5 ? 1 : (gap * 5 / 11) | 1;
        for (u64 next = gap; next < count; next++) {
            const char *name = names[next];
            u64 at = next;
            for (; at >= gap && compare(names[at - gap], name) > 0; at -= gap)
                names[at] = names[at - gap];
            names[at] = name;
        }
    }
}

static bool is_plain_name(const char *name)
{
    for (const char *at = name; *at; at++)
        if (*at == '/')
            return false;
    return *name && compare(name, ".") != 0 && compare(name, "..") != 0;
}

/* Updates the children of an open folder, which are ordered by their names. */
static void list_folder(struct entry *folder, int fd)
{
    struct record {
        u64 inode, offset;
        unsigned short bytes;
        char type, name[];
    } *record;
    static _Alignas(8) char records[32768];
    static struct list texts, names;
    texts.bytes = names.bytes = 0;
    for (long end; (end = sys(getdents64, fd, records, sizeof records)) != -ENOENT && check(end, "list a folder") > 0;)
        for (long at = 0; at < end; at += record->bytes)
            if (is_plain_name((record = (struct record *)(records + at))->name))
                append(&texts, record->name, length_of(record->name) + 1);
    for (const char *name = texts.start; name < texts.start + texts.bytes; name += length_of(name) + 1)
        append(&names, &name, sizeof name);
    const char **sorted = (const char **)names.start;
    u64 count = names.bytes / sizeof *sorted;
    sort_names(sorted, count);
    struct entry **place = &folder->children;
    for (u64 at = 0; at < count; at++) {
        /* A name that is replaced meanwhile can be listed twice. */
        if (at > 0 && compare(sorted[at - 1], sorted[at]) == 0)
            continue;
        while (*place && compare((*place)->name, sorted[at]) < 0)
            *place = (*place)->next;
        place = &entry_at(place, folder, sorted[at])->next;
    }
    *place = NULL;
}

static long get_status(int folder, const char *name, struct statx *status)
{
    return sys(statx, folder, name, AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH, STATX_BASIC_STATS, status);
}

static long open_entry(const struct entry *entry, int flags)
{
    return sys(openat, AT_FDCWD, entry->name, flags | O_NOFOLLOW | O_NONBLOCK | O_NOATIME, 0600);
}

static void change_folder(int fd)
{
    check(sys(fchdir, fd), "enter a folder");
}

/* Returns whether an extended attribute describes the host, or the mount of an overlay there. */
static bool is_local_attribute(const char *name)
{
    const char *overlay = after(name, "user.overlay.") ?: after(name, "trusted.overlay.");
    if (overlay)
        return compare(overlay, "origin") == 0 || compare(overlay, "uuid") == 0;
    return after(name, "security.") && compare(name, "security.capability") != 0;
}

/* Returns the names of an entry's extended attributes. An empty name ends them. */
static const char *list_attributes(const struct entry *entry)
{
    static char names[XATTR_LIST_MAX + 1];
    long length = sys(llistxattr, entry->name, names, XATTR_LIST_MAX);
    names[length == -ENOENT || length == -EOPNOTSUPP ? 0 : check(length, "list extended attributes")] = 0;
    return names;
}
