/*
 * Encrypts and decrypts many trunk datagrams in one call (AES-128-GCM, header: src/frame/trunk/datagram.ts). The functions of
 * OpenSSL are those of the Node process. `npm run native` compiles this file; datagram-cipher.ts calls it.
 *
 * All numbers are doubles, which JavaScript writes fastest. A double holds every user-space address exactly.
 */
#include <stdint.h>

typedef struct evp_cipher_ctx_st EVP_CIPHER_CTX;
int EVP_CipherInit_ex(EVP_CIPHER_CTX *, const void *type, void *engine, const void *key, const void *iv, int encrypt);
int EVP_CipherUpdate(EVP_CIPHER_CTX *, void *out, int *out_length, const void *in, int length);
int EVP_CipherFinal_ex(EVP_CIPHER_CTX *, void *out, int *out_length);
int EVP_CIPHER_CTX_ctrl(EVP_CIPHER_CTX *, int type, int value, void *pointer);

enum { header_bytes = 16, tag_bytes = 16, get_tag = 0x10, set_tag = 0x11 };

/* Of this file, so that a test notices a library that was compiled from another one. */
const char source_hash[] = SOURCE_HASH;

struct key {
    double context;
    uint8_t iv[12];
};

struct job {
    double key;
    double datagram;
    double length; /* of the text, without header and tag */
    double counter;
    double authentic;
};

/* Starts the cipher with the nonce (IV xor counter), and authenticates the header. */
static int start(EVP_CIPHER_CTX *context, const struct key *key, uint32_t counter, const uint8_t *header, int encrypt)
{
    int length;
    uint8_t nonce[12];
    for (int i = 0; i < 12; i++)
        nonce[i] = key->iv[i] ^ (i < 8 ? 0 : (uint8_t)(counter >> (8 * (11 - i))));
    return EVP_CipherInit_ex(context, 0, 0, 0, nonce, encrypt) &
           EVP_CipherUpdate(context, 0, &length, header, header_bytes);
}

/* Returns 0 if OpenSSL fails. */
int seal_datagrams(const struct job *job, int count)
{
    int ok = 1, length;
    uint8_t rest[16];
    for (; count > 0; count--, job++) {
        const struct key *key = (const struct key *)(uintptr_t)job->key;
        EVP_CIPHER_CTX *context = (EVP_CIPHER_CTX *)(uintptr_t)key->context;
        uint8_t *header = (uint8_t *)(uintptr_t)job->datagram, *text = header + header_bytes;
        int bytes = (int)job->length;
        ok &= start(context, key, (uint32_t)job->counter, header, 1) &
              EVP_CipherUpdate(context, text, &length, text, bytes) &
              EVP_CipherFinal_ex(context, rest, &length) &
              EVP_CIPHER_CTX_ctrl(context, get_tag, tag_bytes, text + bytes);
    }
    return ok;
}

/* Sets `authentic` of each job to 1 or 0. Returns 0 if OpenSSL fails. */
int open_datagrams(struct job *job, int count)
{
    int ok = 1, length;
    uint8_t rest[16];
    for (; count > 0; count--, job++) {
        const struct key *key = (const struct key *)(uintptr_t)job->key;
        EVP_CIPHER_CTX *context = (EVP_CIPHER_CTX *)(uintptr_t)key->context;
        uint8_t *header = (uint8_t *)(uintptr_t)job->datagram, *text = header + header_bytes;
        int bytes = (int)job->length;
        int started = start(context, key, (uint32_t)job->counter, header, 0) &
                      EVP_CIPHER_CTX_ctrl(context, set_tag, tag_bytes, text + bytes) &
                      EVP_CipherUpdate(context, text, &length, text, bytes);
        ok &= started;
        job->authentic = started && EVP_CipherFinal_ex(context, rest, &length) == 1;
    }
    return ok;
}
