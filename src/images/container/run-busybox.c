/*
 * Runs the command of busybox that has the name of this program. It stands in for each command that an image lacks.
 * A link to busybox could not be overwritten: `cp wget /usr/bin/` would follow it.
 * `npm run native` compiles this file; the library has an entry point and needs no other.
 */
#include "../../process/system-calls.h"

#include <linux/limits.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

/* `toolsFolder` of ../layout.ts. Through a link in this folder, the process keeps its name. */
#define TOOLS "/usr/lib/violin/bin/"

static const char *base_name(const char *path)
{
    const char *name = path;
    for (; *path; path++)
        if (*path == '/')
            name = path + 1;
    return name;
}

/* The stack has the number of arguments, their addresses, and then those of the environment. */
__attribute__((used)) static void run(long *stack)
{
    char **arguments = (char **)(stack + 1), **environment = arguments + stack[0] + 1;
    char path[sizeof TOOLS + NAME_MAX];
    const char *name = stack[0] > 0 ? base_name(arguments[0]) : "";
    /* A login shell has a dash before its name. */
    if (*name == '-')
        name++;
    u64 length = 0;
    for (const char *letter = TOOLS; *letter; letter++)
        path[length++] = *letter;
    for (; *name && length < sizeof path - 1; name++)
        path[length++] = *name;
    path[length] = 0;
    sys(execve, path, arguments, environment);
    static const char problem[] = ": not found\n";
    sys(write, 2, path, length_of(path));
    sys(write, 2, problem, length_of(problem));
    sys(exit, 127);
}
