/* Makes a tree equal to that of a stream, which is untrusted. Nothing else may change the tree meanwhile. */

/* The entries of this round, by their numbers. */
static struct list received;
static bool is_new, is_lenient;

static void check_unless_lenient(long result, const char *action)
{
    if (!is_lenient || result == -ENOSPC)
        check(result, action);
}

/* Removes an entry of the working directory, which is `parent`. Mount points and skipped paths stay, with their folders. */
static void remove_entry(struct entry *entry, int parent)
{
    if (entry->is_skipped)
        return;
    current = entry;
    long result = sys(unlinkat, AT_FDCWD, entry->name, 0);
    if (result == -EISDIR) {
        int fd = check(open_entry(entry, O_DIRECTORY), "open a folder");
        list_folder(entry, fd);
        change_folder(fd);
        for (struct entry *child = entry->children; child; child = child->next)
            remove_entry(child, fd);
        change_folder(parent);
        sys(close, fd);
        current = entry;
        result = sys(unlinkat, AT_FDCWD, entry->name, AT_REMOVEDIR);
    }
    entry->is_skipped = result == -EBUSY || result == -ENOTEMPTY;
    if (!entry->is_skipped && result != -ENOENT)
        check(result, "remove a file");
}

/* A hole at the end of a file must cover its whole last page. Otherwise that page is only filled with zeros. */
static void make_hole(int fd, u64 at, u64 length)
{
    u64 whole_pages = (length + page_bytes - 1) / page_bytes * page_bytes;
    check(sys(fallocate, fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, whole_pages), "make a hole");
}

static void receive_content(struct entry *file, int parent, const struct statx *former)
{
    bool is_patch = get_number(), is_file = S_ISREG(former->stx_mode);
    u64 size = get_number();
    require(is_file || !is_patch);
    /* A file with one name is reused, because it can be a mount point. */
    if (!is_patch && (!is_file || former->stx_nlink > 1))
        remove_entry(file, parent);
    /* An unchanged file is not opened, so it keeps its stamp. */
    int fd = -1;
    if (!is_patch || size != former->stx_size) {
        fd = check(open_entry(file, O_WRONLY | O_CREAT | (is_patch ? 0 : O_TRUNC)), "create a file");
        check(sys(ftruncate, fd, size), "write a file");
    }
    for (u64 at = 0, length; at < size; at += length) {
        u64 piece = get_number();
        length = get_number();
        require(piece <= same_data && length > 0 && length <= size - at);
        if (piece != same_data && fd < 0)
            fd = check(open_entry(file, O_WRONLY), "write a file");
        if (piece == hole && is_patch && seek_page(fd, at, SEEK_DATA, size) < at + length)
            make_hole(fd, at, length);
        if (piece != new_data)
            continue;
        const char *bytes = get_bytes(length);
        for (u64 done = 0; done < length;)
            done += check(sys(pwrite64, fd, bytes + done, length - done, at + done), "write a file");
    }
    if (fd >= 0)
        check(sys(close, fd), "write a file");
}

/* The owner comes first, because its change removes capabilities and the set-user-ID bit. */
static void receive_attributes(const struct entry *entry)
{
    static struct statx status;
    static char name[XATTR_NAME_MAX + 1];
    check_unless_lenient(get_status(AT_FDCWD, entry->name, &status), "read a file");
    u64 user = get_number(), group = get_number();
    bool may_have_other_mode = user != status.stx_uid || group != status.stx_gid;
    if (may_have_other_mode)
        check_unless_lenient(sys(fchownat, AT_FDCWD, entry->name, user, group, AT_SYMLINK_NOFOLLOW), "set an owner");
    for (const char *former = list_attributes(entry); *former; former += length_of(former) + 1)
        if (!is_local_attribute(former))
            check(sys(lremovexattr, entry->name, former), "remove an extended attribute");
    while (get_text(name, sizeof name) > 0) {
        u64 length = get_number();
        require(!is_local_attribute(name));
        check_unless_lenient(sys(lsetxattr, entry->name, name, get_bytes(length), length, 0), "set an extended attribute");
        may_have_other_mode = true;
    }
    u64 mode = get_number();
    if (!S_ISLNK(status.stx_mode) && (may_have_other_mode || mode != (status.stx_mode & 07777U)))
        check_unless_lenient(sys(fchmodat, AT_FDCWD, entry->name, mode), "set a mode");
    struct timespec times[2];
    for (int at = 1; at >= 0; at--)
        times[at].tv_sec = get_number(), times[at].tv_nsec = get_number();
    if (times[0].tv_sec != status.stx_atime.tv_sec || times[1].tv_sec != status.stx_mtime.tv_sec || times[1].tv_nsec != status.stx_mtime.tv_nsec)
        check_unless_lenient(sys(utimensat, AT_FDCWD, entry->name, times, AT_SYMLINK_NOFOLLOW), "set a time");
}

static int above_root;

static int open_parent(const struct entry *entry)
{
    if (!entry->parent)
        return check(sys(dup, above_root), "open a folder");
    int above = open_parent(entry->parent);
    int fd = check(sys(openat, above, entry->parent->name, O_PATH | O_DIRECTORY | O_NOFOLLOW), "open a folder");
    sys(close, above);
    return fd;
}

static void receive_hard_link(const struct entry *entry)
{
    u64 number = get_number();
    require(number < received.bytes / sizeof entry);
    const struct entry *first = ((struct entry **)received.start)[number];
    int folder = open_parent(first);
    check_unless_lenient(sys(linkat, folder, first->name, AT_FDCWD, entry->name, 0), "create a link");
    sys(close, folder);
}

static void receive_special_file(const struct entry *entry, u64 type)
{
    static char target[PATH_MAX];
    if (type == S_IFLNK) {
        get_text(target, sizeof target);
        check(sys(symlinkat, target, AT_FDCWD, entry->name), "create a link");
        return;
    }
    require(type == S_IFIFO || type == S_IFCHR || type == S_IFBLK);
    u64 major = get_number(), minor = get_number();
    check_unless_lenient(sys(mknodat, AT_FDCWD, entry->name, type, (minor & 255) | major << 8 | minor >> 8 << 20), "create a device");
}

static void receive_entry(struct entry *entry, int parent, u64 type);

static void receive_folder(struct entry *folder, int parent, const struct statx *former)
{
    static char name[NAME_MAX + 1];
    if (!S_ISDIR(former->stx_mode)) {
        remove_entry(folder, parent);
        check(sys(mkdirat, AT_FDCWD, folder->name, 0700), "create a folder");
    }
    int fd = check(open_entry(folder, O_DIRECTORY), "open a folder");
    list_folder(folder, fd);
    change_folder(fd);
    struct entry **place = &folder->children;
    const char *previous = "";
    for (u64 type; (type = get_number()) != end_of_folder; place = &(*place)->next) {
        get_text(name, sizeof name);
        require(is_plain_name(name) && compare(previous, name) < 0);
        for (; *place && compare((*place)->name, name) < 0; place = &(*place)->next)
            remove_entry(*place, fd);
        receive_entry(entry_at(place, folder, name), fd, type);
        previous = (*place)->name;
    }
    for (; *place; place = &(*place)->next)
        remove_entry(*place, fd);
    change_folder(parent);
    sys(close, fd);
    current = folder;
}

/* Receives an entry of the working directory, which is `parent`. */
static void receive_entry(struct entry *entry, int parent, u64 type)
{
    struct statx former;
    current = entry;
    require(!entry->is_skipped);
    append(&received, &entry, sizeof entry);
    if (get_status(AT_FDCWD, entry->name, &former) < 0)
        former.stx_mode = 0;
    if (type == S_IFDIR)
        receive_folder(entry, parent, &former);
    else if (type == S_IFREG)
        receive_content(entry, parent, &former);
    else {
        require(entry->parent);
        remove_entry(entry, parent);
        if (type == hard_link)
            return receive_hard_link(entry);
        receive_special_file(entry, type);
    }
    receive_attributes(entry);
}

static void receive_rounds(struct entry *root, int parent)
{
    above_root = parent;
    for (;;) {
        received.bytes = 0;
        receive_entry(root, parent, get_number());
        is_last = get_number();
        u64 expected = get_number();
        require(receive_frame() == 0);
        /* After each round, so that the last walk reads only what has changed. */
        u64 found = is_new ? expected : walk_tree(root, parent);
        if (is_last && found != expected)
            fail("the hash of the copy differs from that of the original");
        if (is_last)
            return;
        check(sys(write, 1, "\n", 1), "report a round");
    }
}
