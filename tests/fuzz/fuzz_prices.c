/* Published price lists. The resources that are generated from them must be valid. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/prices/prices.h"
#include "base/spec/spec.h"
#include "node/llm/profile/profile.h"
#include "node/llm/profile/same_model.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

static void check(struct slice resources)
{
    yyjson_val *item, *rows;
    yyjson_doc *doc = NULL;
    size_t i, n;

    ASSERT(json_parse_loose(resources, &doc) == 0);
    yyjson_arr_foreach(yyjson_doc_get_root(doc), i, n, item)
    {
        struct errmsg err = {{0}};
        rows = yyjson_ptr_get(item, "/spec/prices");
        ASSERT(pricelist_check(json_slice(rows), &err) == 0);
        rows = yyjson_ptr_get(item, "/spec/profiles");
        ASSERT(pricelist_check_profiles(json_slice(rows), &err) == 0);
    }
    yyjson_doc_free(doc);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice text = slice_of((const char *)data, n);
    struct prices_count count;
    struct model_profile profile = {.family = ""};
    struct spec_model price;
    struct errmsg err = {{0}};
    struct arena arena;
    struct buf out;

    arena_init(&arena, NULL);
    (void)pricelist_read(text, true, &arena, &price);
    (void)pricelist_check(text, &err);
    (void)pricelist_check_profiles(text, &err);
    (void)profile_apply(&profile, text);
    for (int d = 0; d < DIALECT_N_; d++) {
        profile_find(NULL, (enum dialect)d, text, &profile);
    }
    ASSERT(same_model_names(text, text));
    ASSERT(same_model_names(text, SLICE("gpt-4o")) == same_model_names(SLICE("gpt-4o"), text));
    arena_deinit(&arena);
    buf_init(&out, 16u << 20);
    if (prices_parse(text, "2026-12-18", &out, &count, &err) == 0) {
        check(buf_slice(&out));
    }
    buf_deinit(&out);
    return 0;
}
