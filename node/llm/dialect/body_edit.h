/* An edit of a scanned request that neither parses nor copies its bulk. The editor reads an outline
 * (base/http/jsongaps.h) and writes its result to `out`.
 * Thread: the one that owns the body. */
#ifndef NODE_LLM_DIALECT_BODY_EDIT_H_
#define NODE_LLM_DIALECT_BODY_EDIT_H_

#include "base/http/jsongaps.h"
#include "node/llm/dialect/dialect.h"

enum body_edit_scope {
    BODY_EDIT_SETTINGS, /* One number may stand for all messages in their list. */
    BODY_EDIT_MESSAGES  /* Long texts, signatures and media may be cut short, as in a skeleton. */
};

struct body_edit {
    struct jsongaps gaps;
    const struct jsonindex *index; /* NULL if the body has none. */
    struct buf outline, out;
    struct buf valid; /* Where the new body has text that need not be scanned again. */
};

/* Returns the outline. */
struct slice body_edit_init(struct body_edit *e, const struct chat_scan *s,
                            const struct chunkq *body, enum body_edit_scope scope);
/* The same for a caller that has initialized e->gaps. */
struct slice body_edit_init_gaps(struct body_edit *e, const struct chat_scan *s);
void body_edit_deinit(struct body_edit *e); /* Accepts a zeroed @e. */
/* Initializes @ret with the new body. After that, the old body and its scan may change. */
void body_edit_finish(struct body_edit *e, struct chunkq *ret);
/* Feeds that new @body to @s, or any body if @e is NULL. chat_scan_end() reports errors. */
void body_edit_scan(const struct body_edit *e, const struct chunkq *body, struct chat_scan *s);

#endif /* NODE_LLM_DIALECT_BODY_EDIT_H_ */
