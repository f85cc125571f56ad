/*
 * The stream of copy-tree. It is stored in copies and checkpoints, so its format must not change. It consists of frames,
 * each a length (u32, little-endian) and that many bytes. An empty frame ends a round. Numbers are LEB128, and a text is
 * its length and its bytes.
 *
 *     round       type body is_last hash
 *     body        folder: (type name body)* 0 attributes        in the order of the names
 *                 file: is_patch size (piece length bytes?)* attributes
 *                 symbolic link: target attributes
 *                 device or pipe: major minor attributes
 *                 hard link: the number of an earlier entry of this round
 *     attributes  user group (name value)* 0 mode mtime nanoseconds atime nanoseconds
 */

/* Other types are those of stat(2). */
enum { end_of_folder, hard_link };
/* The pieces of a file. Only `new_data` has bytes; `same_data` is as in the round before. */
enum { hole, new_data, same_data };
enum { frame_bytes = 256 * 1024 };

static struct {
    unsigned length;
    char bytes[frame_bytes];
} frame;
/* The receiver walks its tree as the sender does, but only for the hash. */
static bool is_sender;

static void send_frame(void)
{
    for (u64 at = 0, end = sizeof frame.length + frame.length; at < end;)
        at += check(sys(write, 1, (char *)&frame + at, end - at), "send");
    frame.length = 0;
}

static void put_bytes(const char *bytes, u64 length)
{
    if (!is_sender)
        return;
    if (frame.length + length > frame_bytes)
        send_frame();
    copy_bytes(frame.bytes + frame.length, bytes, length);
    frame.length += length;
}

static void put_number(u64 number)
{
    do {
        char byte = (number & 127) | (number > 127) << 7;
        put_bytes(&byte, 1);
    } while (number >>= 7);
}

static void put_text(const char *text, u64 length)
{
    put_number(length);
    put_bytes(text, length);
}

static void require(bool is_valid)
{
    if (!is_valid)
        fail("the copy is damaged");
}

static void read_input(void *to, u64 length)
{
    for (u64 at = 0, got; at < length; at += got)
        if ((got = check(sys(read, 0, (char *)to + at, length - at), "receive")) == 0)
            fail("the copy is incomplete");
}

static u64 unread_bytes;

static u64 receive_frame(void)
{
    read_input(&frame.length, sizeof frame.length);
    require(unread_bytes == 0 && frame.length <= frame_bytes);
    set_bounds(frame.bytes, smaller(frame.length, frame_bytes), frame_bytes);
    read_input(frame.bytes, frame.length);
    return unread_bytes = frame.length;
}

/* Returns the bytes of one put_bytes(), which are valid until the next call. */
static const char *get_bytes(u64 length)
{
    if (length > unread_bytes)
        require(length <= receive_frame());
    unread_bytes -= length;
    return frame.bytes + frame.length - unread_bytes - length;
}

static u64 get_number(void)
{
    for (u64 number = 0, shift = 0;; shift += 7) {
        require(shift < 64);
        unsigned char byte = *get_bytes(1);
        number |= (u64)(byte & 127) << shift;
        if (byte < 128)
            return number;
    }
}

/* Reads a text without zero bytes, and ends it with one. Returns its length. */
static u64 get_text(char *to, u64 room)
{
    u64 length = get_number();
    require(length < room);
    copy_bytes(to, get_bytes(length), length);
    to[length] = 0;
    require(length_of(to) == length);
    return length;
}
