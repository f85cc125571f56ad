/*
 * The name server of a service of Compose, at Docker's address 127.0.0.11. It answers from /etc/hosts, and passes other questions
 * to the addresses in the line `# servers:` of /etc/resolv.conf. It reads both files for each question.
 *
 *     name-server [--service-has-port-53]
 *
 * The program ends when its sockets are ready, and a child serves them. `npm run native` compiles this file; the library has an
 * entry point and needs no other.
 */
#include "../../process/system-calls.h"
#include "name-server-port.h"

#include <linux/fcntl.h>
#include <linux/in.h>
#include <linux/poll.h>
#include <linux/wait.h>

/* Of the sources, so that a test notices a program that was compiled from others. */
const char source_hash[] = SOURCE_HASH;

typedef unsigned char byte;

enum { inet = 2, stream = 1, datagram = 2, socket_level = 1, reuse_address = 2, receive_limit = 20, send_limit = 21 };
enum { header_bytes = 12, max_name = 255, max_message = 65535, plain_udp_bytes = 512, extended_udp_bytes = 1232 };
enum { type_a = 1, type_pointer = 12, type_aaaa = 28 };
enum { no_error = 0, server_failure = 2 };
/* Docker has the same time to live. */
enum { ttl_seconds = 600, forward_seconds = 4, idle_seconds = 10, max_children = 256, nobody = 65534 };

struct text {
    const char *start, *end;
};

struct question {
    char name[max_name];
    int name_length, type;
    /* The offset after it in its message. */
    int end;
};

/* Over TCP, two bytes with its length precede a message. */
static byte frame[2 + max_message];
#define message (frame + 2)

/* Each forwards a question, or serves a connection. */
static int children;

static int read16(const byte *at)
{
    return at[0] << 8 | at[1];
}

static byte *write16(byte *at, int value)
{
    at[0] = value >> 8;
    at[1] = value;
    return at + 2;
}

/* The text is valid until the next call. */
static struct text read_file(const char *path)
{
    static char content[8 << 20];
    long file = sys(openat, AT_FDCWD, path, O_RDONLY), size = 0, count;
    while ((count = sys(read, file, content + size, sizeof content - size)) > 0)
        size += count;
    sys(close, file);
    return (struct text){content, content + size};
}

/* Removes the part before a separator from a text, and returns it. */
static struct text take_until(struct text *text, char separator)
{
    struct text part = {text->start, text->start};
    while (part.end < text->end && *part.end != separator)
        part.end++;
    text->start = part.end + (part.end < text->end);
    return part;
}

static struct text take_word(struct text *line)
{
    while (line->start < line->end && *line->start <= ' ')
        line->start++;
    struct text word = {line->start, line->start};
    while (word.end < line->end && *word.end > ' ')
        word.end++;
    line->start = word.end;
    return word;
}

static bool is_empty(struct text text)
{
    return text.start == text.end;
}

static char lower(char letter)
{
    return letter >= 'A' && letter <= 'Z' ? letter + 'a' - 'A' : letter;
}

static bool equals(struct text text, const char *other, long length)
{
    if (text.end - text.start != length)
        return false;
    while (length--)
        if (lower(text.start[length]) != lower(other[length]))
            return false;
    return true;
}

/* Returns -1 for no number of up to four digits. */
static int parse_number(struct text text, int base)
{
    if (is_empty(text) || text.end - text.start > 4)
        return -1;
    int number = 0;
    for (const char *at = text.start; at < text.end; at++) {
        char letter = lower(*at);
        int digit = letter >= 'a' ? letter - 'a' + 10 : letter <= '9' ? letter - '0' : -1;
        if (digit < 0 || digit >= base)
            return -1;
        number = number * base + digit;
    }
    return number;
}

/* Removes four numbers from a text. */
static bool take_ipv4(struct text *text, byte *address)
{
    for (int index = 0; index < 4; index++) {
        int number = parse_number(take_until(text, '.'), 10);
        if (number < 0 || number > 255)
            return false;
        address[index] = number;
    }
    return true;
}

static bool parse_ipv6(struct text text, byte *address)
{
    int length = 0, gap = -1;
    while (!is_empty(text)) {
        struct text group = take_until(&text, ':');
        int number = parse_number(group, 16);
        if (is_empty(group))
            gap = length;
        else if (number < 0 || length == 16)
            return false;
        else
            length = write16(address + length, number) - address;
    }
    if (gap < 0)
        return length == 16;
    for (int to = 15, from = length - 1; to >= gap; to--, from--)
        address[to] = from >= gap ? address[from] : 0;
    return true;
}

/* Returns false unless the message is a query with one question. */
static bool read_question(int length, struct question *question)
{
    if (length < header_bytes || message[2] & 0xf8 || read16(message + 4) != 1)
        return false;
    int at = header_bytes, size = 0;
    while (at < length && message[at]) {
        int label = message[at++];
        if (label > 63 || at + label > length || size + 1 + label > max_name)
            return false;
        if (size)
            question->name[size++] = '.';
        while (label--)
            question->name[size++] = message[at++];
    }
    if (at + 5 > length)
        return false;
    question->name_length = size;
    question->type = read16(message + at + 1);
    question->end = at + 5;
    return true;
}

/* Writes a record for the question up to its data, and returns the place of these. */
static byte *begin_record(byte *at, int type, int data_bytes)
{
    const int name_of_question = 0xc000 | header_bytes, internet = 1;
    at = write16(write16(write16(at, name_of_question), type), internet);
    return write16(write16(write16(at, 0), ttl_seconds), data_bytes);
}

static byte *add_address(byte *at, int type, struct text written)
{
    byte address[16];
    int size = type == type_a ? 4 : 16;
    if (type == type_a ? !take_ipv4(&written, address) : type != type_aaaa || !parse_ipv6(written, address))
        return at;
    at = begin_record(at, type, size);
    for (int index = 0; index < size; index++)
        *at++ = address[index];
    return at;
}

static byte *add_pointer(byte *at, struct text name)
{
    at = begin_record(at, type_pointer, name.end - name.start + 2);
    while (!is_empty(name)) {
        struct text label = take_until(&name, '.');
        *at++ = label.end - label.start;
        while (label.start < label.end)
            *at++ = *label.start++;
    }
    *at++ = 0;
    return at;
}

/* Returns whether a question asks for the name of this IPv4 address. */
static bool is_reverse_of(const struct question *question, struct text written)
{
    struct text name = {question->name, question->name + question->name_length};
    byte asked[4], own[4];
    if (question->type != type_pointer || !take_ipv4(&name, asked) || !take_ipv4(&written, own))
        return false;
    bool is_same = asked[0] == own[3] && asked[1] == own[2] && asked[2] == own[1] && asked[3] == own[0];
    return is_same && equals(name, "in-addr.arpa", 12);
}

/* Turns the query into a response with the records that follow its question. */
static void write_header(int code, int records, bool is_truncated)
{
    const int response = 0x80, truncated = 0x02, recursion_desired = 0x01, recursion_available = 0x80;
    message[2] = response | (is_truncated ? truncated : 0) | (message[2] & recursion_desired);
    message[3] = recursion_available | code;
    write16(write16(write16(message + 6, records), 0), 0);
}

/* Clients use the first address, so each replica must get that place. The records have the same size. */
static void rotate(byte *records, int count, int size)
{
    static unsigned turn;
    byte *chosen = records + turn++ % count * size;
    for (int index = 0; index < size; index++) {
        byte first = records[index];
        records[index] = chosen[index];
        chosen[index] = first;
    }
}

/* Returns the length of the response; 0: /etc/hosts lacks the name, and the query is unchanged. */
static int answer(const struct question *question, int max_bytes)
{
    byte *records = message + question->end, *at = records;
    int count = 0;
    bool exists = false;
    struct text hosts = read_file("/etc/hosts");
    while (!is_empty(hosts) && at < message + max_message - 2 * max_name) {
        struct text whole = take_until(&hosts, '\n'), line = take_until(&whole, '#');
        struct text address = take_word(&line), name = take_word(&line);
        byte *before = at;
        if (!count && !is_empty(name) && name.end - name.start < max_name && is_reverse_of(question, address))
            at = add_pointer(at, name);
        while (!is_empty(name) && !equals(name, question->name, question->name_length))
            name = take_word(&line);
        if (!is_empty(name))
            at = add_address(at, question->type, address);
        count += at > before;
        exists = exists || count || !is_empty(name);
    }
    if (!exists)
        return 0;
    if (count > 1)
        rotate(records, count, (at - records) / count);
    bool fits = at - message <= max_bytes;
    write_header(no_error, fits ? count : 0, !fits);
    return fits ? at - message : question->end;
}

static void set_time_limits(long socket, long seconds)
{
    long limit[2] = {seconds, 0};
    sys(setsockopt, socket, socket_level, receive_limit, limit, sizeof limit);
    sys(setsockopt, socket, socket_level, send_limit, limit, sizeof limit);
}

static bool read_all(long socket, byte *at, long size)
{
    for (long count; size > 0; at += count, size -= count)
        if ((count = sys(read, socket, at, size)) <= 0)
            return false;
    return true;
}

/* Returns the length of the next message of a stream; 0: it has ended. */
static int receive_framed(long socket)
{
    return read_all(socket, frame, 2) && read_all(socket, message, read16(frame)) ? read16(frame) : 0;
}

static bool send_framed(long socket, int length)
{
    const int no_signal = 0x4000;
    write16(frame, length);
    return sys(sendto, socket, frame, length + 2, no_signal) == length + 2;
}

/* Replaces the query by the response of a server, and returns its length; 0 or less: there is none. */
static int ask(const struct sockaddr_in *server, int transport, int length)
{
    long socket = sys(socket, inet, transport);
    int received = 0;
    set_time_limits(socket, forward_seconds);
    if (sys(connect, socket, server, sizeof *server) == 0) {
        if (transport == stream)
            received = send_framed(socket, length) ? receive_framed(socket) : 0;
        else if (sys(write, socket, message, length) == length)
            received = sys(read, socket, message, max_message);
    }
    sys(close, socket);
    return received;
}

/* Returns the length of the response. */
static int forward(const struct question *question, int transport, int length)
{
    struct text file = read_file("/etc/resolv.conf");
    while (!is_empty(file)) {
        struct text line = take_until(&file, '\n');
        if (!equals(take_until(&line, ':'), "# servers", 9))
            continue;
        struct sockaddr_in server = {.sin_family = inet, .sin_port = __builtin_bswap16(dns_port)};
        for (struct text word = take_word(&line); !is_empty(word); word = take_word(&line)) {
            bool is_other = take_ipv4(&word, (byte *)&server.sin_addr) && server.sin_addr.s_addr != own_address;
            int received = is_other ? ask(&server, transport, length) : 0;
            if (received > 0)
                return received;
        }
    }
    write_header(server_failure, 0, false);
    return question->end;
}

/* Returns true in a new child. With too many children, a client gets no response. */
static bool is_new_child(void)
{
    long child = children < max_children ? sys(clone, SIGCHLD) : -1;
    children += child > 0;
    return child == 0;
}

static void serve_datagram(long socket)
{
    struct sockaddr_in client;
    struct question question;
    int client_bytes = sizeof client;
    int length = sys(recvfrom, socket, message, max_message, 0, &client, &client_bytes);
    if (!read_question(length, &question))
        return;
    bool has_extensions = read16(message + 10) > 0;
    int answered = answer(&question, has_extensions ? extended_udp_bytes : plain_udp_bytes);
    if (answered)
        sys(sendto, socket, message, answered, 0, &client, client_bytes);
    else if (is_new_child()) {
        sys(sendto, socket, message, forward(&question, datagram, length), 0, &client, client_bytes);
        sys(exit, 0);
    }
}

static void serve_connection(long listener)
{
    long socket = sys(accept, listener);
    if (socket >= 0 && is_new_child()) {
        struct question question;
        set_time_limits(socket, idle_seconds);
        for (int length; read_question(length = receive_framed(socket), &question);)
            send_framed(socket, answer(&question, max_message) ?: forward(&question, stream, length));
        sys(exit, 0);
    }
    sys(close, socket);
}

/* Returns a negative error if the port is in use. */
static long open_bound(int transport, int port)
{
    struct sockaddr_in address = {.sin_family = inet, .sin_port = __builtin_bswap16(port), .sin_addr = {own_address}};
    long socket = sys(socket, inet, transport | O_NONBLOCK);
    int yes = 1;
    sys(setsockopt, socket, socket_level, reuse_address, &yes, sizeof yes);
    return sys(bind, socket, &address, sizeof address) ?: socket;
}

/*
 * Without the redirection, a name server of the service needs the same port. Over UDP, it can share the port by SO_REUSEADDR, but
 * never over TCP. The stack begins with the number of arguments.
 */
__attribute__((used)) static void run(long *stack)
{
    bool is_redirected = redirect_dns_port(), has_own_server = stack[0] > 1;
    if (!is_redirected && has_own_server)
        sys(exit, 1);
    struct pollfd sockets[2] = {
        {open_bound(datagram, is_redirected ? hidden_port : dns_port), POLLIN, 0},
        {is_redirected ? open_bound(stream, hidden_port) : -1, POLLIN, 0},
    };
    if (sockets[0].fd < 0)
        sys(exit, 1);
    sys(listen, sockets[1].fd, max_children);
    if (sys(clone, SIGCHLD))
        sys(exit, 0);
    sys(setsid, 0);
    sys(chdir, "/");
    /* A machine can have root as its only user. */
    sys(setuid, nobody);
    for (;;) {
        /* Without a limit, a child would stay a zombie until the next question. */
        long reap_after[2] = {idle_seconds, 0};
        sys(ppoll, sockets, 2, children ? reap_after : 0);
        while (sys(wait4, -1, 0, WNOHANG) > 0)
            children--;
        if (sockets[0].revents)
            serve_datagram(sockets[0].fd);
        if (sockets[1].revents)
            serve_connection(sockets[1].fd);
    }
}
