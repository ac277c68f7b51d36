/* Another node's hints. None outlives the limit, and none is passed on. */
#include "base/check.h"
#include "node/gov/health/hints.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    SCOPED(buf_deinit) struct buf news = {.cap = SIZE_MAX / 2};
    struct hints *h = hints_new();
    const int rv = hints_hear(h, slice_of((const char *)data, size), 0);

    for (enum hint_kind kind = 0; kind < HINT_KINDS_N_; kind++) {
        ASSERT(!hints_exist(h, kind, rv == 0 ? HINT_TTL_MS_MAX : 0));
    }
    hints_take_news(h, &news);
    ASSERT(news.n == 0);
    hints_free(h);
    return 0;
}
