#include "node/pipeline/attempt/money/fees.h"

#include "node/gov/view/catalogue.h"
#include "node/gov/view/view.h"

/* The tool's default model. No other has dearer tokens, so it also stands in for unknown ones. */
#define FEES_IMAGE_MODEL "gpt-image-1"

static i128 fees_of_image(const struct view *view, struct slice provider, struct slice model,
                          const uint64_t tokens[BUCKET_N_], int64_t now_ms)
{
    const struct spec_model *m;
    struct spec_model listed;
    struct arena arena;
    i128 cost;

    model = model.n > 0 ? model : SLICE(FEES_IMAGE_MODEL);
    m = view != NULL ? view_model_find(view, provider, model, now_ms) : NULL;
    arena_init(&arena, NULL);
    if (m == NULL && (catalogue_find(SLICE("openai"), model, &arena, &listed) ||
                      catalogue_find(SLICE("openai"), SLICE(FEES_IMAGE_MODEL), &arena, &listed))) {
        m = view_model_now(&listed, now_ms);
    }
    cost = m != NULL ? price_of_run(m, tokens, USAGE_TIER_STANDARD, false) : 0;
    arena_deinit(&arena);
    return cost;
}

i128 fees_of_tools(const struct view *view, struct slice provider, const struct spec_model *m,
                   const struct usage_tools *tools, const struct hosted_options *options,
                   int64_t now_ms)
{
    const i128 fees = price_of_tools(m, tools, (int64_t)options->container_gb);

    return usage_has_image(tools)
               ? fees + fees_of_image(view, provider, slice_str(options->image_model), tools->image,
                                      now_ms)
               : fees;
}
