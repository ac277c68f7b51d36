#include "base/spec/compatibility.h"

static const struct {
    int64_t level;
    const char *change;
} compatibility_rows[] = {
#define X(id, level, change) {level, change},
#include "base/spec/corrections.def"
#undef X
};

bool compatibility_is_setting(enum kind kind, struct slice name)
{
    return kind == KIND_SETTING && slice_eq(name, SLICE(SETTING_COMPATIBILITY));
}

uint32_t compatibility_feature_level(int64_t level)
{
    return level < 2 ? COMPATIBILITY_LEVEL : COMPATIBILITY_LEVEL_2;
}

bool compatibility_has(int64_t level, enum compatibility_correction c)
{
    return level >= compatibility_rows[c].level;
}

const char *compatibility_change(enum compatibility_correction c)
{
    return compatibility_rows[c].change;
}
