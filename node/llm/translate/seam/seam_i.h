/* The state that seam.c, which reads, shares with seam_join.c, which writes. */
#ifndef NODE_LLM_TRANSLATE_SEAM_SEAM_I_H_
#define NODE_LLM_TRANSLATE_SEAM_SEAM_I_H_

#include "base/http/sse.h"
#include "base/jsonw.h"
#include "node/llm/dialect/shape.h"
#include "node/llm/translate/seam/seam.h"

#define SEAM_INPUT_COUNTS 3

/* The block or item that is open. */
enum seam_open { SEAM_NOTHING, SEAM_THINKING, SEAM_SIGNED, SEAM_TEXT, SEAM_CALL };
/* The two lists of texts in a reasoning item of the Responses API. */
enum seam_list { SEAM_SUMMARY, SEAM_CONTENT, SEAM_LISTS };

/* Finds the end of a tool call's arguments. */
struct seam_arguments {
    size_t depth;
    bool in_string, is_escaped, is_complete;
};

/* The open text of a reasoning item. */
struct seam_part {
    enum seam_list list;
    struct buf text; /* The inside of a JSON string. */
    bool owes_text;  /* The event that repeats the text has not come, */
    bool owes_part;  /* or the one that ends the part. */
};

struct seam {
    enum dialect dialect;
    struct slice request_id;
    bool follows_calls;
    enum seam_stage stage;
    struct sse events;
    struct slice data;  /* Of the event that is being read. */
    struct shape shape; /* Of the last chunk of Chat Completions, if that was only reasoning. */

    struct buf id; /* Of the response, as JSON; empty if it has none. */
    enum seam_open open;
    uint64_t n_blocks; /* One more than the highest index of a block, an item or a detail. */
    struct seam_arguments arguments;

    /* The Responses API ends by repeating everything. */
    bool is_stored;
    uint64_t n_events;
    struct buf items; /* Those that are done, with commas between them. */
    struct buf item_id;
    struct buf lists[SEAM_LISTS];
    uint64_t n_parts[SEAM_LISTS];
    struct seam_part part;

    /* After the restart. */
    bool is_restarted, notes_id;
    struct buf second_id;                     /* With @notes_id, as JSON. */
    uint64_t shift;                           /* What is added to each index. */
    uint64_t input_counts[SEAM_INPUT_COUNTS]; /* Of the dropped message_start. */
    struct buf out;                           /* What has not been passed on yet. */
};

/* Returns the JSON text of @v, a value in s->data. */
static inline struct slice seam_json(const struct seam *s, struct body v)
{
    return slice_of(s->data.p + body_offset(v), body_size(v));
}

/* These write the open part's text, and the whole part. */
void seam_write_text(const struct seam *s, struct jsonw *w);
void seam_write_part(const struct seam *s, struct jsonw *w);
/* Moves it to its list. */
void seam_end_part(struct seam *s);
/* Appends the event of the second stream, whose data is s->data, to s->out. */
void seam_join_event(struct seam *s, const struct sse_event *e);

#endif /* NODE_LLM_TRANSLATE_SEAM_SEAM_I_H_ */
