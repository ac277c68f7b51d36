/* The import langfuse command copies prompts (with versions and labels), datasets and scores from a
 * Langfuse server to a gateway. Existing prompt versions are skipped, so an interrupted import can
 * be run again. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/jsonw.h"
#include "client/import/cmd_import.h"
#include "client/import/langfuse.h"

#define LANGFUSE_PAGE      100
#define LANGFUSE_PAGES_MAX 100000

/* --- calls --- */

static int langfuse_get(struct import *l, struct buf *path, yyjson_val **ret)
{
    long status;
    int rc = import_call(l, &l->from, "GET", import_path_end(path), NULL, &status, ret);

    return rc != CLI_OK ? rc
                        : (status / 100 != 2 ? import_fail_status(path->p, status, *ret) : CLI_OK);
}

int langfuse_each(struct import *l, const char *list, void *arg,
                  int (*each)(struct import *l, yyjson_val *one, void *arg))
{
    char cursor[512] = "";
    struct buf *path = owned_buf(l->cli, CLI_PATH_BYTES_MAX);
    int rc = CLI_OK;
    bool more = true;
    const size_t mark = owned_mark(l->cli);

    for (unsigned page = 1; page < LANGFUSE_PAGES_MAX && rc == CLI_OK && more; page++) {
        yyjson_val *doc, *data, *meta, *one;
        uint64_t pages = 0;
        size_t i, n;
        import_path(path, list);
        buf_printf(path, "%slimit=%d", strchr(list, '?') != NULL ? "&" : "?", LANGFUSE_PAGE);
        if (cursor[0] != 0) {
            buf_add_str(path, "&cursor=");
            http_add_query(path, cursor);
        } else if (page > 1) {
            buf_printf(path, "&page=%u", page);
        }
        rc = langfuse_get(l, path, &doc);
        if (rc != CLI_OK) {
            break;
        }
        data = yyjson_obj_get(doc, "data");
        meta = yyjson_obj_get(doc, "meta");
        yyjson_arr_foreach(data, i, n, one)
        {
            const size_t item = owned_mark(l->cli);
            rc = rc == CLI_OK ? each(l, one, arg) : rc;
            owned_release(l->cli, item);
        }
        (void)scan_u64(slice_str(cli_text(meta, "totalPages", "0")), UINT32_MAX, &pages);
        (void)snprintf(cursor, sizeof cursor, "%s", cli_text(meta, "cursor", ""));
        more = cursor[0] != 0 || page < pages;
        owned_release(l->cli, mark);
    }
    return rc;
}

/* Posts the members of @from that are named in @keys. */

static int langfuse_post_copy(struct import *l, const char *where, yyjson_val *from,
                              const char *const *keys, size_t n)
{
    struct jsonw w;
    struct buf *body = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);

    jsonw_init(&w, body);
    jsonw_obj(&w);
    import_copy(&w, from, keys, n);
    jsonw_obj_end(&w);
    return import_post(l, where, body);
}

/* --- datasets --- */

/* Langfuse lists the newest item first, so they are stacked and then created oldest first. */
struct item_stack {
    struct arena arena;
    struct stacked_item {
        struct stacked_item *newer;
        struct slice json;
    } *oldest;
};

static int langfuse_item(struct import *l, yyjson_val *one, void *arg)
{
    static const char *const keys[] = {"id",       "datasetName",   "input",
                                       "metadata", "sourceTraceId", "sourceObservationId",
                                       "status",   "expectedOutput"};
    struct item_stack *stack = arg;
    struct stacked_item *item = arena_alloc(&stack->arena, sizeof *item);
    struct jsonw_object o;

    (void)l;
    import_copy(jsonw_begin(&o), one, keys, ARRAY_LEN(keys));
    *item = (struct stacked_item){stack->oldest, jsonw_finish(&o, &stack->arena)};
    stack->oldest = item;
    return CLI_OK;
}

static int langfuse_items(struct import *l, const char *list)
{
    struct item_stack stack = {.oldest = NULL};
    int rc;

    arena_init(&stack.arena, NULL);
    rc = langfuse_each(l, list, &stack, langfuse_item);
    for (const struct stacked_item *item = stack.oldest; item != NULL && rc == CLI_OK;
         item = item->newer) {
        const size_t mark = owned_mark(l->cli);
        struct buf *body = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);

        buf_add_slice(body, item->json);
        rc = import_post(l, "dataset-items", body);
        l->items += rc == CLI_OK;
        owned_release(l->cli, mark);
    }
    arena_deinit(&stack.arena);
    return rc;
}

static int langfuse_dataset(struct import *l, yyjson_val *one, void *unused)
{
    static const char *const keys[] = {"name", "description", "metadata", "inputSchema",
                                       "expectedOutputSchema"};
    struct buf *list = owned_buf(l->cli, CLI_PATH_BYTES_MAX);
    int rc = langfuse_post_copy(l, "v2/datasets", one, keys, 5);

    (void)unused;
    l->datasets += rc == CLI_OK;
    buf_add_str(list, "dataset-items?datasetName=");
    http_add_query(list, cli_text(one, "name", ""));
    buf_add_u8(list, 0);
    return rc != CLI_OK ? rc : langfuse_items(l, list->p);
}

/* --- scores --- */

/* Version 3 of the API names what a score is about in `subject`, and older ones at the top. */
static void langfuse_write_target(struct jsonw *w, yyjson_val *score)
{
    static const char *const keys[] = {"traceId", "observationId", "sessionId", "datasetRunId"};
    static const char *const kinds[] = {"trace", "observation", "session", "experiment"};
    yyjson_val *subject = yyjson_obj_get(score, "subject");

    import_copy(w, yyjson_is_obj(subject) ? subject : score, keys, ARRAY_LEN(keys));
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (strcmp(cli_text(subject, "kind", ""), kinds[i]) == 0) {
            jsonw_kslice(w, keys[i], json_slice(yyjson_obj_get(subject, "id")));
        }
    }
}

static int langfuse_score(struct import *l, yyjson_val *one, void *unused)
{
    static const char *const keys[] = {"id",          "name",      "comment",
                                       "environment", "timestamp", "metadata",
                                       "dataType",    "source",    "authorUserId"};
    static const char *const number[] = {"value"};
    /* Before version 3, a text is in stringValue. */
    yyjson_val *text = yyjson_obj_get(one, "stringValue");
    struct jsonw w;
    struct buf *body = owned_buf(l->cli, HTTP_REPLY_BYTES_MAX);
    int rc;

    (void)unused;
    jsonw_init(&w, body);
    jsonw_obj(&w);
    import_copy(&w, one, keys, ARRAY_LEN(keys));
    langfuse_write_target(&w, one);
    if (yyjson_is_str(text) && strcmp(cli_text(one, "dataType", ""), "BOOLEAN") != 0) {
        jsonw_kslice(&w, "value", json_slice(text));
    } else {
        import_copy(&w, one, number, 1);
    }
    jsonw_obj_end(&w);
    rc = import_post(l, "scores", body);
    l->scores += rc == CLI_OK;
    return rc;
}

/* Langfuse 4 has only version 3 of this list, and early releases of Langfuse 3 do not have it. */
static int langfuse_scores(struct import *l)
{
    yyjson_val *doc;
    struct buf *path = owned_buf(l->cli, CLI_PATH_BYTES_MAX);
    long status;
    int rc;

    import_path(path, "v3/scores?limit=1");
    rc = import_call(l, &l->from, "GET", import_path_end(path), NULL, &status, &doc);
    return rc != CLI_OK
               ? rc
               : langfuse_each(
                     l, status == 404 ? "v2/scores" : "v3/scores?fields=details,subject,annotation",
                     NULL, langfuse_score);
}

int cmd_import_langfuse(struct cli *cli)
{
    const char *public_key = getenv("LANGFUSE_PUBLIC_KEY"), *secret = getenv("LANGFUSE_SECRET_KEY");
    const char *key = getenv("QUORATE_KEY");
    struct import l = {.prompts = 0};
    int rc;

    if (public_key == NULL || secret == NULL || key == NULL) {
        return cli_fail(CLI_USAGE,
                        "set LANGFUSE_PUBLIC_KEY and LANGFUSE_SECRET_KEY for the Langfuse server, "
                        "and QUORATE_KEY to a key created with --can read,prompts");
    }
    rc = import_begin(&l, cli, public_key, secret, key);
    rc = rc != CLI_OK ? rc : langfuse_prompts_import(&l);
    rc = rc != CLI_OK ? rc : langfuse_each(&l, "v2/datasets", NULL, langfuse_dataset);
    rc = rc != CLI_OK ? rc : langfuse_scores(&l);
    import_end(&l);
    return rc;
}
