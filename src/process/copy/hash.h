/* A hash with the rounds of XXH64. It finds changes and faults. A guest that makes collisions damages only its own copy. */

enum { page_bytes = 4096 };

static u64 mix(u64 state, u64 input)
{
    state += input * 0xc2b2ae3d27d4eb4f;
    return (state << 31 | state >> 33) * 0x9e3779b185ebca87;
}

/* Adds a number to a hash, so that each of its bits affects all. */
static u64 hash_number(u64 hash, u64 number)
{
    hash = mix(hash + 0x27d4eb2f165667c5, number);
    hash = (hash ^ hash >> 33) * 0xc2b2ae3d27d4eb4f;
    hash = (hash ^ hash >> 29) * 0x165667b19e3779f9;
    return hash ^ hash >> 32;
}

static u64 hash_text(u64 hash, const char *text, u64 length)
{
    for (u64 at = 0; at < length; at++)
        hash = mix(hash, (unsigned char)text[at]);
    return hash_number(hash, length);
}

/* The hash of a file is the sum of these. A page of zeros gives 0, because some file systems turn it into a hole. */
static u64 hash_page(const u64 *words, u64 offset)
{
    u64 a = 1, b = 2, c = 3, d = 4, bits = 0;
    for (const u64 *end = words + page_bytes / sizeof *words; words < end; words += 4) {
        a = mix(a, words[0]), b = mix(b, words[1]), c = mix(c, words[2]), d = mix(d, words[3]);
        bits |= words[0] | words[1] | words[2] | words[3];
    }
    return bits == 0 ? 0 : hash_number(hash_number(hash_number(hash_number(offset, a), b), c), d);
}
