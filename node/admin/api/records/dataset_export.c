/* GET datasets/NAME/export?format=jsonl|csv sends the items page by page, as fast as the client
 * reads them. A failure after the first page aborts the response, which must not look whole. */
#include "node/admin/api/api_i.h"
#include "node/telemetry/formats/item_file.h"
#include "node/telemetry/query/row_list.h"
#include "node/telemetry/store/query.h"

struct export_call {
    struct trace_query page;
    struct call *call;
    struct slice team;
    bool is_csv, is_reading;
};

static void export_on_page(struct trace_query *q);

static void export_read(struct call *c)
{
    struct export_call *x = CALL_STATE(c, export_call);
    struct trace_query last = x->page; /* It has the cursor. */

    x->is_reading = true;
    x->page = (struct trace_query){.by = c->api->cfg.finder,
                                   .reply = c->api->mailbox,
                                   .done = export_on_page,
                                   .team = x->team,
                                   .client_left = &c->client_left};
    row_list_begin(&x->page, &(struct row_list){.kind = ROW_ITEM,
                                                .terms = {{"dataset", .value = c->wanted}},
                                                .filter = ROW_LIST_KEPT,
                                                .sort = "start",
                                                .limit = QUERY_LIMIT_MAX,
                                                .cursor = last.result.next,
                                                .page_bytes = ROW_LIST_PAGE_BYTES});
    trace_query_end(&last);
}

static void export_send(struct call *c, struct export_call *x)
{
    const struct result *found = &x->page.result;
    struct headers h;
    bool has_room;

    buf_clear(&c->out);
    if (!exchange_responded(c->exchange)) {
        call_begin_head(c, &h);
        headers_add_str(&h, "content-type",
                        x->is_csv ? "text/csv; charset=utf-8" : "application/x-ndjson");
        exchange_respond(c->exchange, 200, &h, -1);
        buf_add_str(&c->out, x->is_csv ? ITEM_FILE_CSV_HEAD : "");
    }
    for (size_t i = 0; i < found->n_items; i++) {
        (x->is_csv ? item_file_write_csv : item_file_write_jsonl)(&c->out, &found->items[i].row);
    }
    has_room = c->out.n == 0 || call_send_part(c, buf_slice(&c->out));
    if (c->out.full) {
        exchange_abort(c->exchange);
    } else if (found->next.n == 0) {
        exchange_end(c->exchange, NULL);
    } else if (has_room) {
        export_read(c);
    }
}

static void export_on_page(struct trace_query *q)
{
    struct export_call *x = CONTAINER_OF(q, struct export_call, page);
    const char *why = row_list_trouble(q);
    struct call *c = x->call;

    x->is_reading = false;
    if (c->exchange == NULL) {
        call_free(c);
    } else if (why == NULL) {
        export_send(c, x);
    } else if (exchange_responded(c->exchange)) {
        q->result.next = SLICE("");
        exchange_abort(c->exchange);
    } else {
        call_refuse(c, 503, "overloaded", "%s", why);
    }
}

static void export_on_writable(struct call *c)
{
    const struct export_call *x = CALL_STATE(c, export_call);

    if (!x->is_reading && x->page.result.next.n > 0) {
        export_read(c);
    }
}

/* A read that is in flight frees the call. */
static void export_on_close(struct call *c)
{
    c->done = c->done && !CALL_STATE(c, export_call)->is_reading;
}

static void export_deinit(struct call *c)
{
    trace_query_end(&CALL_STATE(c, export_call)->page);
}

static void dataset_export_begin(struct call *c)
{
    c->state.deinit = export_deinit;
    c->state.on_close = export_on_close;
    c->state.on_writable = export_on_writable;
    export_read(c);
}

/* Runs on the Raft loop, which can look up the dataset. */
void dataset_export(struct call *c)
{
    struct spec spec;

    if (datasets_find(c, &spec)) {
        *CALL_STATE_NEW(c, export_call) =
            (struct export_call){.call = c,
                                 .team = spec.dataset.team,
                                 .is_csv = slice_eq(call_param(c, "format"), SLICE("csv"))};
        call_stream(c, dataset_export_begin);
    }
}
