/*
 * Redirects port 53 of 127.0.0.11 to another one, as Docker does. So a service can be a name server itself, and bind port 53 of
 * all addresses. Images have no nft, so this sends the messages for:
 *
 *     table ip violin_dns { chain output { type nat hook output priority -100; ip daddr 127.0.0.11 th dport 53 dnat to :61053 } }
 */
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netlink.h>

/* The address has the byte order of the network. The hidden port lies above those that Linux gives to clients. */
enum { own_address = __builtin_bswap32(0x7f00000b), dns_port = 53, hidden_port = 61053 };

static _Alignas(4) char batch[1024];
static unsigned batch_bytes;

static void *append(unsigned size)
{
    void *at = batch + batch_bytes;
    batch_bytes += NLA_ALIGN(size);
    return at;
}

static struct nlmsghdr *begin_message(int type, int flags)
{
    struct nlmsghdr *header = append(sizeof *header);
    struct nfgenmsg *subject = append(sizeof *subject);
    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | flags;
    subject->nfgen_family = NFPROTO_IPV4;
    subject->res_id = __builtin_bswap16(NFNL_SUBSYS_NFTABLES);
    return header;
}

static void end_message(struct nlmsghdr *header)
{
    header->nlmsg_len = batch + batch_bytes - (char *)header;
}

static void add_bytes(int type, const void *data, unsigned size)
{
    struct nlattr *attribute = append(NLA_HDRLEN + size);
    attribute->nla_type = type;
    attribute->nla_len = NLA_HDRLEN + size;
    for (unsigned index = 0; index < size; index++)
        ((char *)attribute)[NLA_HDRLEN + index] = ((const char *)data)[index];
}

static void add_text(int type, const char *text)
{
    add_bytes(type, text, length_of(text) + 1);
}

static void add_number(int type, unsigned number)
{
    unsigned swapped = __builtin_bswap32(number);
    add_bytes(type, &swapped, sizeof swapped);
}

static struct nlattr *begin_list(int type)
{
    struct nlattr *list = append(NLA_HDRLEN);
    list->nla_type = type | NLA_F_NESTED;
    return list;
}

static void end_list(struct nlattr *list)
{
    list->nla_len = batch + batch_bytes - (char *)list;
}

static void add_value(int type, const void *data, unsigned size)
{
    struct nlattr *value = begin_list(type);
    add_bytes(NFTA_DATA_VALUE, data, size);
    end_list(value);
}

struct expression {
    struct nlattr *element, *data;
};

static struct expression begin_expression(const char *name)
{
    struct nlattr *element = begin_list(NFTA_LIST_ELEM);
    add_text(NFTA_EXPR_NAME, name);
    return (struct expression){element, begin_list(NFTA_EXPR_DATA)};
}

static void end_expression(struct expression expression)
{
    end_list(expression.data);
    end_list(expression.element);
}

/* Matches the packets that have a value at an offset of a header. */
static void add_match(int header, int offset, const void *value, unsigned size)
{
    struct expression load = begin_expression("payload");
    add_number(NFTA_PAYLOAD_DREG, NFT_REG_1);
    add_number(NFTA_PAYLOAD_BASE, header);
    add_number(NFTA_PAYLOAD_OFFSET, offset);
    add_number(NFTA_PAYLOAD_LEN, size);
    end_expression(load);
    struct expression comparison = begin_expression("cmp");
    add_number(NFTA_CMP_SREG, NFT_REG_1);
    add_number(NFTA_CMP_OP, NFT_CMP_EQ);
    add_value(NFTA_CMP_DATA, value, size);
    end_expression(comparison);
}

static void add_redirection(void)
{
    const int destination_address = 16, destination_port = 2;
    const unsigned address = own_address;
    const unsigned short from = __builtin_bswap16(dns_port), to = __builtin_bswap16(hidden_port);
    add_match(NFT_PAYLOAD_NETWORK_HEADER, destination_address, &address, sizeof address);
    add_match(NFT_PAYLOAD_TRANSPORT_HEADER, destination_port, &from, sizeof from);
    struct expression load = begin_expression("immediate");
    add_number(NFTA_IMMEDIATE_DREG, NFT_REG_1);
    add_value(NFTA_IMMEDIATE_DATA, &to, sizeof to);
    end_expression(load);
    struct expression translation = begin_expression("nat");
    add_number(NFTA_NAT_TYPE, NFT_NAT_DNAT);
    add_number(NFTA_NAT_FAMILY, NFPROTO_IPV4);
    add_number(NFTA_NAT_REG_PROTO_MIN, NFT_REG_1);
    end_expression(translation);
}

/* Returns false if the kernel has no nftables or no NAT. */
static bool redirect_dns_port(void)
{
    const char *table = "violin_dns", *chain = "output";
    const int tables = NFNL_SUBSYS_NFTABLES << 8, netlink = 16, raw = 3, dont_wait = 0x40, priority = -100;
    end_message(begin_message(NFNL_MSG_BATCH_BEGIN, 0));

    struct nlmsghdr *header = begin_message(tables | NFT_MSG_NEWTABLE, NLM_F_CREATE);
    add_text(NFTA_TABLE_NAME, table);
    end_message(header);

    header = begin_message(tables | NFT_MSG_NEWCHAIN, NLM_F_CREATE);
    add_text(NFTA_CHAIN_TABLE, table);
    add_text(NFTA_CHAIN_NAME, chain);
    add_text(NFTA_CHAIN_TYPE, "nat");
    struct nlattr *hook = begin_list(NFTA_CHAIN_HOOK);
    add_number(NFTA_HOOK_HOOKNUM, NF_INET_LOCAL_OUT);
    add_number(NFTA_HOOK_PRIORITY, priority);
    end_list(hook);
    end_message(header);

    header = begin_message(tables | NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_ACK);
    add_text(NFTA_RULE_TABLE, table);
    add_text(NFTA_RULE_CHAIN, chain);
    struct nlattr *expressions = begin_list(NFTA_RULE_EXPRESSIONS);
    add_redirection();
    end_list(expressions);
    end_message(header);

    end_message(begin_message(NFNL_MSG_BATCH_END, 0));
    /* The first reply is an error, or else the acknowledgement of the rule. */
    struct {
        struct nlmsghdr header;
        int error;
    } reply = {.error = -EIO};
    long socket = sys(socket, netlink, raw, NETLINK_NETFILTER);
    sys(write, socket, batch, batch_bytes);
    sys(recvfrom, socket, &reply, sizeof reply, dont_wait);
    sys(close, socket);
    return reply.error == 0;
}
