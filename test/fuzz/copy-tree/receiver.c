/* The program under test. It is compiled alone, because its headers conflict with those of the C library. */
#define SOURCE_HASH ""
#include "copy-tree.c"

void run_receiver(const char *verb)
{
    long stack[] = {4, (long)"copy-tree", (long)verb, (long)"to", (long)"/run", 0};
    run(stack);
}
