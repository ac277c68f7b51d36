/* Base URLs, request targets, hosts, dates. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/http/date.h"
#include "base/http/target.h"
#include "base/http/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

/* A path that was read once reads as itself, and none grows. */
static void read_target(struct slice text)
{
    struct arena_pool pool;
    struct arena arena;
    struct target t, again;
    int64_t ms;

    arena_pool_init(&pool);
    arena_init(&arena, &pool);
    if (target_parse(text, &arena, &t) == 0) {
        ASSERT(t.path.n > 0 && t.path.n + t.query.n <= text.n + 1);
        ASSERT(target_parse(t.path, &arena, &again) == 0 && slice_eq(t.path, again.path));
    }
    if (target_host_ok(text)) {
        ASSERT(slice_find(text, ' ') == text.n && slice_find(text, '/') == text.n);
    }
    ASSERT(http_delay_ms(text, 1) >= -1 && http_delay_ms(text, 1000) >= http_delay_ms(text, 1));
    if (http_date_parse(text, 0, &ms) == 0) {
        ASSERT(ms >= 0);
    }
    arena_deinit(&arena);
    arena_pool_deinit(&pool);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct errmsg err = {{0}};
    struct url u;

    read_target(slice_of((const char *)data, n));
    if (url_parse(slice_of((const char *)data, n), &u, &err) == 0) {
        ASSERT(u.host[0] != 0 && u.port != 0);
        ASSERT(strpbrk(u.host, "@/?# \r\n") == NULL);
        ASSERT(strpbrk(u.path, "?# \r\n") == NULL);
    } else {
        ASSERT(err.text[0] != 0);
    }
    return 0;
}
