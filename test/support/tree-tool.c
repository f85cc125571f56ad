/* Runs in machines to show whether a copy of their files is exact. tree-tool.ts compiles and calls it. */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <ftw.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

/* Writers run while this file exists, and lock it. */
static const char writing[] = "/run/tree-tool";
static char buffer[65536];
static char **skipped;

/* Prints a separator and a text, in which the separators are escaped. */
static void print_text(const char *separator, const char *text, ssize_t length)
{
    fputs(separator, stdout);
    for (ssize_t i = 0; i < length; i++)
        printf((unsigned char)text[i] < ' ' ? "\\x%02x" : "%c", text[i]);
}

static void print_content(const char *path, const struct stat *file)
{
    /* FNV-1a */
    unsigned hash = 2166136261;
    int fd = open(path, O_RDONLY);
    ssize_t length;
    while ((length = read(fd, buffer, sizeof buffer)) > 0)
        for (ssize_t i = 0; i < length; i++)
            hash = (hash ^ (unsigned char)buffer[i]) * 16777619;
    if (length < 0)
        err(1, "%s", path);
    close(fd);
    /* File systems allocate in different units, so only large holes count. */
    int is_sparse = file->st_size - file->st_blocks * 512 > 1 << 20;
    printf("\tsize=%ld\thash=%08x\tsparse=%d", file->st_size, hash, is_sparse);
}

static int print_entry(const char *path, const struct stat *file, int type, struct FTW *place)
{
    for (char **one = skipped; *one; one++)
        if (!strcmp(path, *one))
            return FTW_SKIP_SUBTREE;
    print_text("", path, strlen(path));
    printf("\tmode=%o\towner=%u:%u", file->st_mode, file->st_uid, file->st_gid);
    printf("\tmtime=%ld.%09ld", file->st_mtim.tv_sec, file->st_mtim.tv_nsec);
    if (!S_ISDIR(file->st_mode))
        printf("\tlinks=%lu", file->st_nlink);
    if (S_ISREG(file->st_mode))
        print_content(path, file);
    if (S_ISLNK(file->st_mode))
        print_text("\ttarget=", buffer, readlink(path, buffer, sizeof buffer));
    char names[4096];
    ssize_t length = llistxattr(path, names, sizeof names);
    for (char *name = names; name - names < length; name += strlen(name) + 1) {
        print_text("\t", name, strlen(name));
        print_text("=", buffer, lgetxattr(path, name, buffer, sizeof buffer));
    }
    puts("");
    return FTW_CONTINUE;
}

static int print_row(void *context, int count, char **values, char **names)
{
    puts(values[0]);
    return 0;
}

static sqlite3 *open_database(const char *path)
{
    sqlite3 *database;
    sqlite3_open(path, &database);
    sqlite3_busy_timeout(database, 10000);
    return database;
}

/* Prints the key of each row after its commit. */
static int write_rows(const char *path)
{
    /* The child outlives the session, as a service would. It never waits for the reader. */
    if (fork() > 0)
        return wait(NULL) < 0;
    setsid();
    signal(SIGPIPE, SIG_IGN);
    fcntl(STDOUT_FILENO, F_SETFL, O_NONBLOCK);
    flock(open(writing, O_CREAT | O_RDONLY, 0600), LOCK_SH);
    sqlite3 *database = open_database(path);
    /* Each commit changes distant pages of a table of 3 MB and of its index, so a copy of two instants is corrupt. */
    const char *schema =
        "pragma synchronous = extra; begin; create table if not exists keys(key primary key);"
        "create table if not exists ballast as with n(i) as (select 1 union all select i + 1 from n limit 5000)"
        "  select randomblob(300) as data from n;"
        "create index if not exists by_data on ballast(data); commit";
    if (sqlite3_exec(database, schema, NULL, NULL, NULL))
        errx(1, "%s", sqlite3_errmsg(database));
    for (; !access(writing, F_OK); usleep(20000)) {
        unsigned long key;
        sqlite3_randomness(sizeof key, &key);
        sprintf(buffer,
                "begin; insert into keys values('%016lx');"
                "update ballast set data = randomblob(300) where rowid = %lu; commit",
                key, 1 + key % 5000);
        if (sqlite3_exec(database, buffer, NULL, NULL, NULL))
            sqlite3_exec(database, "rollback", NULL, NULL, NULL);
        else
            dprintf(STDOUT_FILENO, "%016lx\n", key);
    }
    return 0;
}

/* Keeps one connection for the life of its machine, as a database server does. Prints the key of each row after its commit. */
static int serve_rows(const char *path)
{
    if (daemon(1, 1))
        err(1, "daemon");
    sqlite3 *database = open_database(path);
    const char *schema = "pragma synchronous = extra; create table if not exists keys(key primary key)";
    if (sqlite3_exec(database, schema, NULL, NULL, NULL))
        errx(1, "%s", sqlite3_errmsg(database));
    for (;; usleep(100000)) {
        unsigned long key;
        sqlite3_randomness(sizeof key, &key);
        sprintf(buffer, "insert into keys values('%016lx')", key);
        if (!sqlite3_exec(database, buffer, NULL, NULL, NULL))
            dprintf(STDOUT_FILENO, "%016lx\n", key);
    }
}

/* Ends the writers. Prints `ok` or the damage in one line, and then all keys. */
static int check_rows(const char *path)
{
    int lock = open(writing, O_RDONLY);
    unlink(writing);
    flock(lock, LOCK_EX);
    if (access(path, F_OK))
        return puts("absent") < 0;
    sqlite3 *database = open_database(path);
    const char *check = "select replace(integrity_check, char(10), ' ') from pragma_integrity_check limit 1";
    if (sqlite3_exec(database, check, print_row, NULL, NULL))
        puts(sqlite3_errmsg(database));
    sqlite3_exec(database, "select key from keys", print_row, NULL, NULL);
    return 0;
}

int main(int count, char **args)
{
    if (count == 3 && !strcmp(args[1], "write"))
        return write_rows(args[2]);
    if (count == 3 && !strcmp(args[1], "serve"))
        return serve_rows(args[2]);
    if (count == 3 && !strcmp(args[1], "check"))
        return check_rows(args[2]);
    int failed;
    if (count >= 3 && !strcmp(args[1], "list")) {
        skipped = args + 3;
        failed = nftw(args[2], print_entry, 32, FTW_PHYS | FTW_ACTIONRETVAL);
    } else if (count == 5 && !strcmp(args[1], "xattr"))
        failed = setxattr(args[2], args[3], args[4], strlen(args[4]), 0);
    else
        errx(2, "usage: list FOLDER [SKIPPED...] | xattr FILE NAME VALUE | write|serve|check DATABASE");
    if (failed)
        err(1, "%s", args[2]);
    return 0;
}
