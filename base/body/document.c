#include "base/body/document.h"

#include "base/metrics.h"

void body_document_reset(struct body_document *d)
{
    body_tree_free(d->tree_);
    d->tree_ = NULL;
    d->is_parsed_ = false;
}

struct body_tree *body_document_tree(struct body_document *d)
{
    if (!d->is_parsed_) {
        metric_inc(METRIC_response_parses_total);
        d->tree_ = body_tree_parse_chunks(d->bytes);
        d->is_parsed_ = true;
    }
    return d->tree_;
}

yyjson_val *body_document_root(struct body_document *d)
{
    return body_tree_root(body_document_tree(d));
}

static void document_set_bytes(struct body_document *d, struct slice json)
{
    metric_inc(METRIC_response_rewrites_total);
    chunkq_consume(d->bytes, d->bytes->n_bytes);
    chunkq_add_copy(d->bytes, json.p, json.n);
}

void body_document_write(struct body_document *d)
{
    struct buf out;

    if (d->tree_ == NULL || !body_tree_is_dirty(d->tree_)) {
        return;
    }
    buf_init(&out, INT32_MAX);
    body_tree_write(d->tree_, &out);
    document_set_bytes(d, buf_slice(&out));
    buf_deinit(&out);
}

void body_document_replace(struct body_document *d, struct slice json)
{
    document_set_bytes(d, json);
    body_document_reset(d);
}
