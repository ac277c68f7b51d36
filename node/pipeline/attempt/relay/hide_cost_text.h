/* Removes the members in which providers report their price from a response, as it passes in pieces
 * of any size. These are the members with "cost" in their name in the response's envelope, such as
 * usage.cost_details, and never those in what a model has generated. Pure. */
#ifndef NODE_PIPELINE_ATTEMPT_RELAY_HIDE_COST_TEXT_H_
#define NODE_PIPELINE_ATTEMPT_RELAY_HIDE_COST_TEXT_H_

#include "base/buf.h"
#include "base/chunkq.h"
#include "base/money.h"

/* A longer document or line is passed on in parts, of which this much is always held back. */
#define HIDE_COST_HELD_BYTES (64u << 10)

enum hide_cost_form {
    HIDE_COST_DOCUMENT,
    HIDE_COST_EVENTS,
    HIDE_COST_FILE /* Only its lines that are results of a batch are edited. */
};
struct hide_cost_text {
    enum hide_cost_form form;
    char kept[AMOUNT_TEXT_BYTES]; /* A `cost` with exactly this text stays. */

    struct buf held;
    bool is_cut;     /* The start of the document or line has been passed on. */
    bool is_foreign; /* That line is not a result of a batch. */
};

void hide_cost_text_init(struct hide_cost_text *t, enum hide_cost_form form);
void hide_cost_text_deinit(struct hide_cost_text *t);
/* Replaces the piece @q with what may be sent now. With @is_last, nothing is held back. */
void hide_cost_text_pass(struct hide_cost_text *t, struct chunkq *q, bool is_last);
/* Appends the document @json to @out without its prices, or returns false if it can have none. */
bool hide_cost_text_whole(struct slice json, struct buf *out);

#endif /* NODE_PIPELINE_ATTEMPT_RELAY_HIDE_COST_TEXT_H_ */
