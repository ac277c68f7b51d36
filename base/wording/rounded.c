#include "base/wording/rounded.h"

#include <string.h>

#define ROUNDED_CENT 10000000000

char *rounded_usd(i128 pusd, char out[AMOUNT_TEXT_BYTES])
{
    const i128 size = pusd < 0 ? -pusd : pusd;
    i128 step = ROUNDED_CENT, near;
    size_t n;

    while (step > 1 && size < 10 * step) {
        step /= 10;
    }
    near = (size + step / 2) / step * step;
    n = strlen(amount_text(pusd < 0 ? -near : near, 12, out));
    if (n >= 2 && out[n - 2] == '.' && n + 1 < AMOUNT_TEXT_BYTES) {
        memcpy(out + n, "0", 2);
    }
    return out;
}

const char *rounded_usd_text(const char *text, char out[AMOUNT_TEXT_BYTES])
{
    i128 pusd;

    return amount_parse(slice_str(text), 12, &pusd) == 0 ? rounded_usd(pusd, out) : text;
}
