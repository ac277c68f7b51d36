/* Checks that remembering the parts of a prompt never changes its prefixes. */
#ifndef TESTS_UNIT_NODE_BOUND_PREFIX_KIT_H_
#define TESTS_UNIT_NODE_BOUND_PREFIX_KIT_H_

#include "base/body/bulk.h"
#include "base/check.h"
#include "node/llm/bound/prefix_memo.h"

/* Hashes the body of @q, and adds a memo that holds the parts of all earlier requests. */
static inline void prefix_kit_add_memo(struct prefix_request *q)
{
    static const uint8_t key[BODY_DIGEST_KEY_BYTES];
    static struct prefix_memo *memo;

    memo = memo != NULL ? memo : prefix_memo_new();
    body_hash(q->body, key);
    q->memo = memo;
}

/* Parses @q without a memo, while the memo learns it, and once more. */
static inline void prefix_kit_check(struct prefix_request q, struct prefixes *ret)
{
    ASSERT(prefixes_parse(&q, SIZE_MAX, ret));
    prefix_kit_add_memo(&q);
    for (int i = 0; i < 2; i++) {
        struct prefixes p;
        ASSERT(prefixes_parse(&q, SIZE_MAX, &p));
        ASSERT(p.n == ret->n && p.whole == ret->whole && p.text_bytes == ret->text_bytes);
        ASSERT(memcmp(p.ids, ret->ids, sizeof p.ids) == 0);
        ASSERT(memcmp(p.rest, ret->rest, sizeof p.rest) == 0);
        ASSERT(p.has_pdfs == ret->has_pdfs && p.remote == ret->remote);
        ASSERT(p.has_replies == ret->has_replies && p.has_stored == ret->has_stored);
    }
}

#endif /* TESTS_UNIT_NODE_BOUND_PREFIX_KIT_H_ */
