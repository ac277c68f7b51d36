/* Finds resources by the annotations that hold LiteLLM's ids: every `litellm/NAME` except the
 * metadata. It also finds datasets by their team and title. The index is derived from the
 * resources, so it is neither stored nor hashed. */
#ifndef RAFT_STATE_FSM_ANNOTATION_H_
#define RAFT_STATE_FSM_ANNOTATION_H_

#include "raft/state/fsm.h"

struct fsm_annotation {
    enum kind kind;
    struct slice annotation, text;
    struct slice name; /* Of the resource. Start with "". */
};

/* Advances @at to the next resource with its kind and annotation, by text and then by name. With
 * @keeps_text, it stops at another text. Long texts are indexed by their beginning, so the caller
 * compares the rest. The result is valid until the state changes. */
bool fsm_annotation_next(const struct fsm *f, struct fsm_annotation *at, bool keeps_text);
/* Advances @name to the next dataset with this @team and @title, one of which may be "" for any. It
 * does not parse the spec, and the caller compares long texts. */
bool fsm_annotation_next_dataset(const struct fsm *f, struct slice team, struct slice title,
                                 struct slice *name);
/* Whether an import has added the budget @r only to count, and it has no limit yet. */
bool fsm_annotation_is_counter(const struct resource *r);
/* For fsm_resource.c: adds @r to the index, or removes it. */
void fsm_annotation_index(struct fsm *f, const struct resource *r, const struct spec *s, bool add);

#endif /* RAFT_STATE_FSM_ANNOTATION_H_ */
