/* Routes conversations through several nodes that pass placements to each other. */
#ifndef TESTS_UNIT_NODE_ROUTING_TALK_H_
#define TESTS_UNIT_NODE_ROUTING_TALK_H_

#include "node/llm/bound/conversation.h"
#include "tests/unit/node_routing/fixture.h"

#define TALK_NODES 3

struct talk {
    struct fixture w; /* Its health is that of the node that was asked last. */
    struct health *nodes[TALK_NODES];
    struct buf body; /* The next request, in OpenAI's format and without its end. */
    struct conversation conversation;
};

void talk_init(struct talk *t);
void talk_deinit(struct talk *t);
/* Starts a new request. */
void talk_begin(struct talk *t);
/* Adds a message of at least @bytes, whose text depends only on @id. */
void talk_say(struct talk *t, const char *role, uint64_t id, size_t bytes);
/* Plans the request on @node. Its size is t->w.chat.body_bytes. Returns the first provider. */
char talk_plan(struct talk *t, size_t node, const char *model);
/* The candidate @i of that plan has accepted the request, and the other nodes hear of it. */
void talk_served(struct talk *t, size_t i);
struct health_record *talk_record(struct talk *t, size_t node, char provider);

#endif /* TESTS_UNIT_NODE_ROUTING_TALK_H_ */
