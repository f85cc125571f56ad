/* Finds the files and links that have changed since the time of a mark, which is an empty file. */

/* Only the verb `changes` leaves out files. */
static bool sends_only_changes;
/* In nanoseconds. A file that has changed since `started` is sent, and one that has changed after `settled` is a reason for a copy. */
static long started, settled;

static long nanoseconds(struct statx_timestamp time)
{
    return time.tv_sec * 1000000000L + time.tv_nsec;
}

/* All files count as changed if a mark is missing. */
static void read_marks(const char *started_path, const char *settled_path)
{
    struct statx first, second;
    if (get_status(AT_FDCWD, started_path, &first) < 0 || get_status(AT_FDCWD, settled_path, &second) < 0)
        return;
    started = nanoseconds(first.stx_ctime);
    settled = nanoseconds(second.stx_ctime);
}

/* An overlay stores a file without its data if only the attributes differ from those in the image. */
static bool lacks_data(const struct entry *file)
{
    return sys(lgetxattr, file->name, "trusted.overlay.metacopy", NULL, 0) >= 0;
}

/*
 * Sets `is_unchanged` for an entry of the working directory, which is `parent`, and for all entries below it. Returns the time
 * of the last change among them; 0: there is none. Unlike the mtime, the ctime also shows a file that tar or mv has put there.
 */
static long find_changes(struct entry *entry, int parent)
{
    struct statx status;
    long latest = 0, fd;
    current = entry;
    u64 type = get_status(AT_FDCWD, entry->name, &status) < 0 ? 0 : status.stx_mode & S_IFMT;
    if ((type == S_IFREG || type == S_IFLNK) && nanoseconds(status.stx_ctime) >= started && !lacks_data(entry))
        latest = nanoseconds(status.stx_ctime);
    if (type == S_IFDIR && (fd = open_entry(entry, O_DIRECTORY)) != -ENOENT) {
        list_folder(entry, check(fd, "open a folder"));
        change_folder(fd);
        for (struct entry *child = entry->children; child; child = child->next) {
            long changed_at = child->is_skipped ? 0 : find_changes(child, fd);
            latest = changed_at > latest ? changed_at : latest;
        }
        change_folder(parent);
        sys(close, fd);
    }
    entry->is_unchanged = latest == 0;
    return latest;
}
