/* Walks a tree, hashes it, and sends it without the data that the round before has sent. */

enum { block_bytes = 64 * 1024 };
/* Reading a smaller file again is as fast as watching it. */
enum { min_watched_bytes = 16 * 1024 };

static u64 round_number, entry_count, tree_hash;
/* The tree is frozen. */
static bool is_last;

static void put_hashed(u64 number)
{
    put_number(number);
    tree_hash = hash_number(tree_hash, number);
}

static void put_hashed_text(const char *text, u64 length)
{
    put_text(text, length);
    tree_hash = hash_text(tree_hash, text, length);
}

/* Handles a change during the walk, which the next round sends. */
static void note_change(void)
{
    if (is_last)
        fail("a file has changed although its machine is frozen");
}

/*
 * Returns a number that stays the same only while the content of a file does; 0: there is none. Times alone miss writes
 * through mmap(2). So the file must have no writer now, which a lease proves, and a later writer ends its watch.
 */
static u64 stamp_of(const struct entry *file, int fd, const struct statx *status)
{
    static long watches;
    struct timespec now;
    if (status->stx_size < min_watched_bytes)
        return 0;
    if (is_sender) {
        sys(clock_gettime, CLOCK_REALTIME_COARSE, &now);
        if (status->stx_ctime.tv_sec >= now.tv_sec || sys(fcntl, fd, F_SETLEASE, F_RDLCK) < 0)
            return 0;
    }
    watches = watches ?: sys(inotify_init1, 0);
    long watch = sys(inotify_add_watch, watches, file->name, IN_MODIFY | IN_CLOSE_WRITE | IN_ONESHOT | IN_DONT_FOLLOW);
    sys(fcntl, fd, F_SETLEASE, F_UNLCK);
    u64 changed_at = is_sender ? hash_number(status->stx_ctime.tv_sec, status->stx_ctime.tv_nsec) : 0;
    return watch < 0 ? 0 : hash_number(hash_number(changed_at, status->stx_ino), watch);
}

static void put_piece(u64 piece, u64 length)
{
    if (length == 0)
        return;
    put_number(piece);
    put_number(length);
}

/* Returns the offset of the next data or hole, rounded so that data consists of whole pages. */
static u64 seek_page(int fd, u64 from, int what, u64 size)
{
    long found = sys(lseek, fd, from, what);
    if (found == -ENXIO)
        return size;
    u64 offset = check(found, "read a file");
    return smaller(size, (offset + (what == SEEK_HOLE ? page_bytes - 1 : 0)) / page_bytes * page_bytes);
}

static u64 data[block_bytes / sizeof(u64)];

/* Reads a block into `data`, and sets its hash. */
static void read_block(int fd, struct block *block)
{
    u64 got = check(sys(pread64, fd, data, block->length, block->offset), "read a file");
    if (got < block->length)
        note_change();
    while (got < block->length || got % page_bytes != 0)
        ((char *)data)[got++] = 0;
    for (u64 at = 0; at < got; at += page_bytes)
        block->hash += hash_page(data + at / sizeof *data, block->offset + at);
}

/* Sends the blocks that differ from those of the entry, and replaces these. */
static void send_blocks(struct entry *file, int fd, u64 size)
{
    static struct list blocks;
    const struct block *former = file->blocks, *former_end = former + file->block_count;
    blocks.bytes = 0;
    for (u64 at = 0; at < size;) {
        u64 start = seek_page(fd, at, SEEK_DATA, size);
        u64 end = seek_page(fd, smaller(size, start + page_bytes), SEEK_HOLE, size);
        put_piece(hole, start - at);
        for (at = start; at < end;) {
            struct block block = {at, smaller(end - at, block_bytes - at % block_bytes), 0};
            read_block(fd, &block);
            while (former < former_end && former->offset < at)
                former++;
            bool is_same = former < former_end && former->offset == at && former->length == block.length && former->hash == block.hash;
            put_piece(is_same ? same_data : new_data, block.length);
            if (!is_same)
                put_bytes((char *)data, block.length);
            append(&blocks, &block, sizeof block);
            at += block.length;
        }
    }
    if (blocks.bytes > file->block_count * sizeof *former)
        file->blocks = allocate(blocks.bytes);
    copy_bytes((char *)file->blocks, blocks.start, blocks.bytes);
    file->block_count = blocks.bytes / sizeof *former;
}

static void send_content(struct entry *file, int fd, const struct statx *status)
{
    bool is_patch = file->round != 0 && file->round == round_number - 1;
    u64 stamp = stamp_of(file, fd, status), sum = 0;
    put_number(is_patch);
    put_hashed(status->stx_size);
    if (!is_patch)
        file->block_count = 0;
    if (is_patch && stamp != 0 && stamp == file->stamp)
        put_piece(same_data, status->stx_size);
    else
        send_blocks(file, fd, status->stx_size);
    file->round = round_number;
    file->stamp = stamp;
    for (u64 at = 0; at < file->block_count; at++)
        sum += file->blocks[at].hash;
    tree_hash = hash_number(tree_hash, sum);
}

static void send_attributes(const struct entry *entry, const struct statx *status)
{
    static char value[XATTR_SIZE_MAX];
    put_hashed(status->stx_uid);
    put_hashed(status->stx_gid);
    for (const char *name = list_attributes(entry); *name; name += length_of(name) + 1) {
        long length = is_local_attribute(name) ? -ENODATA : sys(lgetxattr, entry->name, name, value, sizeof value);
        if (length == -ENODATA || length == -ENOENT)
            continue;
        put_text(name, length_of(name));
        put_text(value, check(length, "read an extended attribute"));
        /* Their order depends on the file system. */
        tree_hash += hash_text(hash_text(0, name, length_of(name)), value, length);
    }
    put_number(0);
    put_hashed(status->stx_mode & ~S_IFMT);
    put_hashed(status->stx_mtime.tv_sec);
    /* Some file systems store no nanoseconds, and reading a link changes its atime. */
    put_number(status->stx_mtime.tv_nsec);
    put_number(status->stx_atime.tv_sec);
    put_number(status->stx_atime.tv_nsec);
}

/* Returns the number of this round's first entry with an inode. */
static u64 first_link(u64 inode, u64 number)
{
    static struct link {
        struct link *next;
        u64 inode, round, number;
    } *buckets[4096];
    struct link **place = &buckets[inode % 4096];
    while (*place && (*place)->inode != inode)
        place = &(*place)->next;
    struct link *link = *place = *place ?: allocate(sizeof *link);
    if (link->round != round_number)
        *link = (struct link){link->next, inode, round_number, number};
    return link->number;
}

static void send_entry(struct entry *entry, int parent);

static void send_folder(struct entry *folder, int fd, int parent)
{
    list_folder(folder, fd);
    change_folder(fd);
    for (struct entry *child = folder->children; child; child = child->next)
        if (!child->is_skipped && !child->is_unchanged)
            send_entry(child, fd);
    put_hashed(end_of_folder);
    change_folder(parent);
    current = folder;
}

/* Sends an entry of the working directory, which is `parent`. A socket is left out, because it ends with its program. */
static void send_entry(struct entry *entry, int parent)
{
    static char target[PATH_MAX];
    struct statx status;
    current = entry;
    long fd = -1, result = get_status(AT_FDCWD, entry->name, &status);
    u64 type = result < 0 ? 0 : status.stx_mode & S_IFMT;
    if (type == S_IFSOCK)
        return;
    if (type == S_IFLNK)
        result = sys(readlinkat, AT_FDCWD, entry->name, target, sizeof target);
    if (type == S_IFREG || type == S_IFDIR)
        result = fd = open_entry(entry, O_RDONLY);
    if (entry->parent && (result == -ENOENT || result == -ELOOP || result == -ENXIO || result == -EINVAL))
        return note_change();
    check(result, "read a file");
    if (fd >= 0)
        check(get_status(fd, "", &status), "read a file");
    type = status.stx_mode & S_IFMT;
    u64 number = entry_count++;
    u64 first = type != S_IFDIR && status.stx_nlink > 1 ? first_link(status.stx_ino, number) : number;
    put_hashed(first == number ? type : hard_link);
    if (entry->parent)
        put_hashed_text(entry->name, length_of(entry->name));
    if (first != number)
        put_hashed(first);
    else if (type == S_IFDIR)
        send_folder(entry, fd, parent);
    else if (type == S_IFREG)
        send_content(entry, fd, &status);
    else if (type == S_IFLNK)
        put_hashed_text(target, result);
    else
        put_hashed(status.stx_rdev_major), put_hashed(status.stx_rdev_minor);
    if (first == number)
        send_attributes(entry, &status);
    if (fd >= 0)
        sys(close, fd);
}

/* Returns the hash of the tree. */
static u64 walk_tree(struct entry *root, int parent)
{
    round_number++;
    entry_count = tree_hash = 0;
    send_entry(root, parent);
    return tree_hash;
}

static void send_rounds(struct entry *root, int parent)
{
    while (!is_last) {
        char command = 0;
        read_input(&command, 1);
        long changed_at = sends_only_changes ? find_changes(root, parent) : 0;
        if (command == '?') {
            check(sys(write, 1, changed_at > settled ? "y" : "n", 1), "send");
            continue;
        }
        is_last = command == 'l';
        u64 hash = walk_tree(root, parent);
        put_number(is_last);
        put_number(hash);
        send_frame();
        send_frame();
    }
}
