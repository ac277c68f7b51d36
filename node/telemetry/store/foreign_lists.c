#include "node/telemetry/store/foreign_lists.h"

#include "base/body/body.h"

const struct slice foreign_lists_models[] = {SLICE_INIT("files"), SLICE_INIT("batches"),
                                             SLICE_INIT("videos")};

bool foreign_lists_may_be_in(const struct row *r)
{
    return r->input.n + r->input_preview.n == 0 && r->kind % ROW_JOINED == ROW_REQUEST &&
           (r->flags & ROW_OWN_LIST) == 0 &&
           slice_is_among(r->model_asked, foreign_lists_models, FOREIGN_LISTS_MODELS);
}

static bool foreign_is_list(struct slice json)
{
    return json.n > 0 && body_type(body_get(body_of_text(json), "data")) == BODY_ARRAY;
}

/* The totals of a trace repeat a preview, without saying which request it is from. */
static bool foreign_is_preview_of_list(struct slice preview)
{
    const struct body id = body_get(body_of_text(preview), "data.0.id");

    return body_starts(id, SLICE("file")) || body_starts(id, SLICE("batch")) ||
           body_starts(id, SLICE("msgbatch")) || body_starts(id, SLICE("video"));
}

void foreign_lists_hide(struct row *r)
{
    if (foreign_lists_may_be_in(r)) {
        if ((r->flags & ROW_OUTPUT_SHARED) == 0 && foreign_is_list(r->output)) {
            r->output = r->output_preview = SLICE("");
        } else if (foreign_is_list(r->output_preview)) {
            r->output_preview = SLICE("");
        }
    } else if (ROW_IS_JOINED(r->kind) && slice_starts(r->output_preview, SLICE("{")) &&
               foreign_is_preview_of_list(r->output_preview)) {
        r->output_preview = SLICE("");
    }
}
