#include "raft/command/usage_note.h"

#include "raft/command/spec.h"

#define NOTE_TAG "n"

struct slice usage_dims_kept_mark(const struct usage_dims *d)
{
    const struct slice mark = usage_dims_mark_of(d);

    return slice_eq(mark, SLICE(USAGE_MARK_BOUND)) || slice_eq(mark, SLICE(USAGE_MARK_UNPRICED)) ||
                   slice_eq(mark, SLICE(USAGE_MARK_FLAT))
               ? mark
               : SLICE("");
}

struct slice usage_note_tags(const struct usage_dims *dims, uint64_t number,
                             char out[USAGE_TEXT_BYTES_MAX])
{
    char digits[SLICE_U64_BYTES], text[USAGE_TEXT_BYTES_MAX];
    const struct spec_kv tag = {SLICE(NOTE_TAG), slice_u64(number, digits)};

    return usage_dims_mark(usage_dims_tags(&tag, 1, text), usage_dims_kept_mark(dims), out);
}

uint64_t usage_note_number(const struct sync_cell *note)
{
    uint64_t number;

    return scan_u64(usage_dims_tag(note->dims.at[USAGE_TAGS], SLICE(NOTE_TAG)), UINT64_MAX,
                    &number) == 0
               ? number
               : 0;
}
