/* Azure's SDKs put /openai/ or /openai/v1/ where OpenAI has /v1/. This filter maps the paths that
 * do not involve a deployment; those that can are rows of the endpoint table. */
#include "base/check.h"
#include "node/filters/filters.h"

static bool azure_cut(struct slice *path, struct slice prefix)
{
    if (!slice_starts(*path, prefix)) {
        return false;
    }
    *path = slice_of(path->p + prefix.n, path->n - prefix.n);
    return true;
}

static bool azure_alias(struct slice path, struct arena *a, struct slice *ret)
{
    static const char *const trees[] = {"models",      "files",  "batches", "responses",
                                        "moderations", "videos", "realtime"};
    bool ours = false;
    struct slice part;

    if (!azure_cut(&path, SLICE("/openai/"))) {
        return false;
    }
    (void)azure_cut(&path, SLICE("v1/"));
    part = slice_of(path.p, slice_find(path, '/'));
    for (size_t i = 0; i < ARRAY_LEN(trees); i++) {
        ours = ours || slice_eq(part, slice_str(trees[i]));
    }
    *ret = ours ? slice_str(arena_join(a, SLICE("/v1/"), path)) : SLICE("");
    return ours;
}

const struct filter azure_paths_filter = {"azure_paths", .alias = azure_alias};
