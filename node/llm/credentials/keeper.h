/* Keeps passes good: asks identity services for tokens and access keys before the ones there end,
 * off the way of requests. Nodes ask in turns. What is there is used until its end, however
 * often asking fails; that is told in the log once, and in the pass.
 *
 *   half of its life, or 5 minutes before the end (with jitter) -> ask -> good: again later
 *                                                                    \-> 1 s, 2 s ... 1 minute
 * Thread: raft. */
#ifndef NODE_LLM_CREDENTIALS_KEEPER_H_
#define NODE_LLM_CREDENTIALS_KEEPER_H_

#include "base/net/loop.h"
#include "node/http/client/post.h"
#include "node/llm/credentials/pass.h"

struct keeper;
/* Asked again and again: whether it is this node's turn. Not @wanted gives it back. */
typedef bool (*keeper_turn_cb)(void *arg, bool wanted);
struct keeper *keeper_new(struct loop *l, keeper_turn_cb turn, void *arg);
/* Nobody is asked before this. */
void keeper_start(struct keeper *k, struct poster *poster, struct mailbox *worker);
/* Takes a reference, and lets go when nobody else has one. What it has already is left alone. For
 * struct view_keeper. */
void keeper_add(void *keeper, struct pass *p);
/* Asks nobody any more; before the worker stops that posts for it. */
void keeper_stop(struct keeper *k);
/* No post is under way. NULL is fine. */
void keeper_free(struct keeper *k);

/* When to ask again for what was given at @now_ms and ends at @ends_ms; @dice: any number. */
int64_t keeper_due_ms(int64_t now_ms, int64_t ends_ms, uint64_t dice);

#endif /* NODE_LLM_CREDENTIALS_KEEPER_H_ */
