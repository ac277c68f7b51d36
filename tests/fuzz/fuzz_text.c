/* The small readers of text: numbers, sizes, times, amounts, encodings. */
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/crypto.h"
#include "base/ip/forwarded.h"
#include "base/ip/proxy_url.h"
#include "base/log.h"
#include "base/money.h"
#include "base/text/mask.h"
#include "base/text/textfile.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void fuzz_words(struct slice s)
{
    struct slice rest = s, token;
    struct arena arena;
    struct buf file;
    int64_t v;

    (void)scan_i64(s, INT64_MIN, INT64_MAX, &v);
    if (scan_token(&rest, ':', 16, &token) == 0) {
        ASSERT(token.n <= 16 && token.n + 1 + rest.n == s.n);
        (void)slice_glob(token, rest);
        ASSERT(slice_search(rest, token) <= rest.n);
    }
    while (scan_word(&rest).n > 0) {
    }
    ASSERT(slice_trim(s).n <= s.n);
    arena_init(&arena, NULL);
    ASSERT(percent_decode(&arena, s).n <= s.n);
    ASSERT(mask_copy(s, &arena).n <= s.n && mask_key_id(s).n <= s.n);
    arena_deinit(&arena);
    buf_init(&file, 2 * s.n + 1);
    buf_add_slice(&file, s);
    textfile_mend(&file);
    buf_clear(&file);
    (void)base64url_decode(s, &file);
    buf_deinit(&file);
}

static void fuzz_addresses(struct slice s)
{
    char text[IP_TEXT_BYTES];
    struct proxy_url url;
    struct ip_range range;
    struct ip a, back;

    if (ip_parse_endpoint(s, &a)) {
        ASSERT(ip_parse(ip_text(&a, text), &back) && crypto_equal(&a, &back, sizeof a));
    }
    if (ip_range_parse(s, &range)) {
        ASSERT(ip_ranges_contain(&(struct ip_ranges){&range, 1}, &range.first));
    }
    ASSERT(ip_range_parse(SLICE("127.0.0.0/8"), &range));
    for (int has_parameters = 0; has_parameters < 2; has_parameters++) {
        const struct ip_ranges trusted = {&range, 1};
        ASSERT(forwarded_parse(s, has_parameters, &trusted, &a) != FORWARDED_FOUND ||
               !ip_ranges_contain(&trusted, &a));
    }
    if (proxy_url_parse(s, &url) == NULL) {
        ASSERT(url.host[0] != 0 && url.port != 0 && url.userinfo.n < s.n);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice s = slice_of((const char *)data, n);
    char text[64], hex[64], amount[AMOUNT_TEXT_BYTES];
    struct buf out, again;
    uint64_t u;
    int64_t ms;
    i128 v, back;

    fuzz_words(s);
    fuzz_addresses(s);
    (void)scan_u64(s, UINT64_MAX, &u);
    (void)scan_duration_ms(s, &u);
    (void)scan_bytes(s, &u);
    (void)hex_decode(s, hex, n / 2 < sizeof hex ? n / 2 : 0);
    if (slice_copy_str(s, text, sizeof text)) {
        (void)civil_parse_any(text, &ms);
        if (civil_parse(text, &ms) == 0) {
            civil_text(ms, text);
            ASSERT(civil_parse(text, &ms) == 0);
        }
    }
    (void)amount_parse_number(s, 12, &v);
    if (amount_parse(s, 12, &v) == 0) { /* What is read is written and read again the same. */
        ASSERT(amount_parse(slice_str(amount_text(v, 12, amount)), 12, &back) == 0);
        ASSERT(v == back);
    }
    buf_init(&out, 1 << 20);
    buf_init(&again, 1 << 20);
    if (n < 1 << 19 && base64_decode(s, &out) == 0) { /* One text for each sequence of bytes. */
        base64_encode(buf_slice(&out), &again);
        ASSERT(slice_eq(buf_slice(&again), s));
    }
    buf_deinit(&out);
    buf_deinit(&again);
    return 0;
}
