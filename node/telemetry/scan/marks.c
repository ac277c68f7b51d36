#include "node/telemetry/scan/marks.h"

#include <string.h>

#include "base/mem.h"
#include "node/telemetry/store/row.h"

void marks_set(struct marks *m, uint64_t from, uint64_t n, bool is_marked)
{
    const uint64_t to = from + n;

    if (n == 0 || from >= MARKS_POSITION_MAX || n > MARKS_POSITION_MAX - from) {
        return;
    }
    if (to > 64 * m->n_words) {
        const size_t n_words = (size_t)(to / 64 + to / 256 + 1);

        m->words = mem_realloc(m->words, n_words * sizeof *m->words);
        memset(m->words + m->n_words, 0, (n_words - m->n_words) * sizeof *m->words);
        m->n_words = n_words;
    }
    for (; from < to; from = (from | 63) + 1) {
        const uint64_t upper = to / 64 == from / 64 ? UINT64_MAX << to % 64 : 0;
        const uint64_t bits = UINT64_MAX << from % 64 & ~upper;
        uint64_t *word = &m->words[from / 64];

        *word = is_marked ? *word | bits : *word & ~bits;
    }
}

/* Returns the first position from @from on for which marks_has() is @is_marked, or the end. */
static uint64_t marks_next(const struct marks *m, uint64_t from, bool is_marked)
{
    for (; from / 64 < m->n_words; from = (from | 63) + 1) {
        const uint64_t word = m->words[from / 64];
        const uint64_t bits = (is_marked ? word : ~word) >> from % 64;

        if (bits != 0) {
            return from + (uint64_t)__builtin_ctzll(bits);
        }
    }
    return 64 * m->n_words;
}

void marks_write(const struct marks *m, struct buf *out)
{
    for (uint64_t end = 0, from; (from = marks_next(m, end, true)) < 64 * m->n_words;) {
        row_add_varint(out, from - end);
        end = marks_next(m, from, false);
        row_add_varint(out, end - from);
    }
}

bool marks_read(struct marks *m, struct slice written, uint64_t end)
{
    for (uint64_t at = 0, gap, n; written.n > 0 && at < end; at += n) {
        if (!row_varint(&written, &gap) || !row_varint(&written, &n) ||
            (gap | n | at) > 2 * MARKS_POSITION_MAX) {
            return false;
        }
        at += gap;
        if (at < end) {
            marks_set(m, at, n < end - at ? n : end - at, true);
        }
    }
    return true;
}

void marks_clear(struct marks *m)
{
    mem_free(m->words);
    *m = (struct marks){.n_words = 0};
}
