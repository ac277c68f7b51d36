/* Identity providers differ in whether they keep the case of letters beyond ASCII. Stored keys
 * depend on this table, so it must never change. */
#include "raft/state/people/people_i.h"

/* Every `step`th letter from `first` to `last` is an upper-case one. Both cases have the same
 * length in UTF-8, and no other letter becomes an ASCII one. */
static const struct fold_range {
    uint16_t first, last, step;
    int16_t distance;
} fold_ranges[] = {
    {0x00c0, 0x00d6, 1, 32},   {0x00d8, 0x00de, 1, 32}, {0x0100, 0x012e, 2, 1},
    {0x0132, 0x0136, 2, 1},    {0x0139, 0x0147, 2, 1},  {0x014a, 0x0176, 2, 1},
    {0x0178, 0x0178, 1, -121}, {0x0179, 0x017d, 2, 1},  {0x01a0, 0x01a4, 2, 1},
    {0x01af, 0x01af, 1, 1},    {0x01cd, 0x01db, 2, 1},  {0x01de, 0x01ee, 2, 1},
    {0x01f8, 0x021e, 2, 1},    {0x0222, 0x0232, 2, 1},  {0x0386, 0x0386, 1, 38},
    {0x0388, 0x038a, 1, 37},   {0x038c, 0x038c, 1, 64}, {0x038e, 0x038f, 1, 63},
    {0x0391, 0x03a1, 1, 32},   {0x03a3, 0x03ab, 1, 32}, {0x03c2, 0x03c2, 1, 1},
    {0x0400, 0x040f, 1, 80},   {0x0410, 0x042f, 1, 32}, {0x0460, 0x0480, 2, 1},
    {0x048a, 0x04be, 2, 1},    {0x04c1, 0x04cd, 2, 1},  {0x04d0, 0x052e, 2, 1},
    {0x0531, 0x0556, 1, 48},   {0x1e00, 0x1e94, 2, 1},  {0x1ea0, 0x1efe, 2, 1},
};

static unsigned fold_letter(unsigned letter)
{
    for (const struct fold_range *r = fold_ranges; r < fold_ranges + ARRAY_LEN(fold_ranges); r++) {
        if (letter >= r->first && letter <= r->last && (letter - r->first) % r->step == 0) {
            return (unsigned)((int)letter + r->distance);
        }
    }
    return letter;
}

struct slice people_fold(struct slice text, char *out)
{
    const uint8_t *in = (const uint8_t *)text.p;

    for (size_t i = 0; i < text.n; i++) {
        const bool goes_on = i + 1 < text.n && in[i + 1] >> 6 == 2;
        unsigned letter;

        out[i] = (char)(in[i] >= 'A' && in[i] <= 'Z' ? in[i] | 0x20 : in[i]);
        if (in[i] >> 5 == 6 && goes_on) {
            letter = fold_letter((in[i] & 0x1fu) << 6 | (in[i + 1] & 0x3fu));
            out[i] = (char)(0xc0 | letter >> 6);
            out[++i] = (char)(0x80 | (letter & 0x3f));
        } else if (in[i] == 0xe1 && goes_on && i + 2 < text.n && in[i + 2] >> 6 == 2) {
            letter = fold_letter(0x1000u | (in[i + 1] & 0x3fu) << 6 | (in[i + 2] & 0x3fu));
            out[++i] = (char)(0x80 | (letter >> 6 & 0x3f));
            out[++i] = (char)(0x80 | (letter & 0x3f));
        }
    }
    return slice_of(out, text.n);
}
