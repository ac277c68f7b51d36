/* The scanner takes what yyjson takes when it is an object, whole or in two pieces. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/http/jsonscan.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void read_value(const struct jsonscan_value *v)
{
    char text[64];
    uint64_t number;
    size_t n;

    if (jsonscan_string(v, text, sizeof text, &n) == 0) {
        ASSERT(v->kind == JSONSCAN_STRING && n < sizeof text && text[n] == 0);
    }
    if (jsonscan_u64(v, 1000000, &number) == 0) {
        ASSERT(v->kind == JSONSCAN_NUMBER && number <= 1000000);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    static const char *const fields[] = {"model", "stream", "messages"};
    static const char *const keys[] = {"image_url"};
    struct jsonscan *one = jsonscan_new(fields, 3, keys, 1, keys, 1);
    struct jsonscan *two = jsonscan_new(fields, 3, keys, 1, keys, 1);
    size_t half = n / 2;
    int whole = jsonscan_feed(one, (const char *)data, n);
    int parts = jsonscan_feed(two, (const char *)data, half);

    whole = whole != 0 ? whole : jsonscan_end(one);
    parts = parts != 0 ? parts : jsonscan_feed(two, (const char *)data + half, n - half);
    parts = parts != 0 ? parts : jsonscan_end(two);
    ASSERT(whole == parts); /* However it is split. */
    for (size_t i = 0; whole == 0 && i < 3; i++) {
        ASSERT(jsonscan_get(one, i)->kind == jsonscan_get(two, i)->kind);
        ASSERT(jsonscan_get(one, i)->end == jsonscan_get(two, i)->end);
        read_value(jsonscan_get(two, i));
    }
    if (whole == 0) {
        ASSERT(jsonscan_deep(one, 0) == jsonscan_deep(two, 0));
        ASSERT(jsonscan_deep_type(one, 0) == jsonscan_deep_type(two, 0));
        ASSERT(jsonscan_object_empty(one) == jsonscan_object_empty(two));
        ASSERT(data[jsonscan_object_at(two)] == '{');
    } else {
        ASSERT(jsonscan_error(one)[0] != 0);
    }
    jsonscan_free(one);
    jsonscan_free(two);
    return 0;
}
