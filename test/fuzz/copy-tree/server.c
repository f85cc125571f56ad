/*
 * Forks a receiver for each input, in /fuzz of a jail. An input is its length (u32), a mode (u32), and a stream.
 * Prints the exit status of each receiver as a digit. A finding ends this program, with the receiver's messages.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* A receiver that computes or waits for longer hangs. */
enum { max_processor_seconds = 10, max_seconds = 120 };
enum { receive_mode, skipping_mode, unpack_mode };
enum { changes = IN_MODIFY | IN_ATTRIB | IN_CREATE | IN_DELETE | IN_DELETE_SELF };

void run_receiver(const char *verb);

static char buffer[1 << 22];
static int messages = -1;

static void expect(bool is_true, const char *problem)
{
    if (is_true)
        return;
    long length = pread(messages, buffer, 8192, 0);
    fprintf(stderr, "%s\n%.*s", problem, length < 0 ? 0 : (int)length, buffer);
    _exit(1);
}

/* Removes all entries of the working directory but one, and returns their number. */
static int remove_all_but(const char *kept)
{
    int count = 0;
    DIR *folder = opendir(".");
    expect(folder, "cannot list a folder");
    for (struct dirent *entry; (entry = readdir(folder));) {
        const char *name = entry->d_name;
        if (!strcmp(name, ".") || !strcmp(name, "..") || !strcmp(name, kept))
            continue;
        count++;
        if (unlink(name) == 0)
            continue;
        expect(chdir(name) == 0, "cannot enter a folder");
        remove_all_but("");
        expect(chdir("..") == 0 && rmdir(name) == 0, "cannot remove a folder");
    }
    closedir(folder);
    return count;
}

static void create_watched(int watches, const char *path, mode_t type)
{
    int result = type == S_IFDIR ? mkdir(path, 0700) : mknod(path, type | 0600, 0);
    expect(result == 0 && inotify_add_watch(watches, path, changes) >= 0, "cannot watch a file");
}

/* Passes the buffer to a receiver, and returns its exit status. */
static int receive(const char *verb, unsigned length)
{
    int status, input = memfd_create("input", 0);
    expect(pwrite(input, buffer, length, 0) == length, "cannot store the input");
    close(messages);
    messages = memfd_create("messages", 0);
    pid_t child = fork();
    if (child == 0) {
        dup2(input, 0), dup2(messages, 1), dup2(messages, 2);
        setrlimit(RLIMIT_CPU, &(struct rlimit){max_processor_seconds, max_processor_seconds});
        alarm(max_seconds);
        run_receiver(verb);
    }
    expect(child > 0 && waitpid(child, &status, 0) == child, "cannot fork");
    close(input);
    expect(WIFEXITED(status), "the receiver hangs or aborts");
    expect(WEXITSTATUS(status) <= 1, "a sanitizer has ended the receiver");
    return WEXITSTATUS(status);
}

int main(void)
{
    expect(chdir("/fuzz") == 0, "this program runs only in its jail");
    int watches = inotify_init1(IN_NONBLOCK);
    create_watched(watches, "beside", S_IFDIR);
    create_watched(watches, "beside/file", S_IFREG);
    struct { unsigned length, mode; } head;
    while (fread(&head, sizeof head, 1, stdin) == 1) {
        expect(head.length <= sizeof buffer && fread(buffer, 1, head.length, stdin) == head.length, "cannot read the input");
        if (head.mode == skipping_mode && mkdir("to", 0700) == 0)
            create_watched(watches, "to/run", S_IFREG);
        while (read(watches, (char[4096]){0}, 4096) > 0)
            continue;
        int status = receive(head.mode == unpack_mode ? "unpack" : "receive", head.length);
        expect(read(watches, buffer, sizeof buffer) < 0, "the receiver has changed a file outside of its tree");
        int trees = access("to", F_OK) == 0;
        expect(remove_all_but("beside") == trees, "the receiver has created a file outside of its tree");
        putchar('0' + status);
        fflush(stdout);
    }
}
