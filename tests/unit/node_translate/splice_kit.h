/* Compares translation with gaps to plain translation, for a unit test and a fuzzer. */
#ifndef TESTS_UNIT_NODE_TRANSLATE_SPLICE_KIT_H_
#define TESTS_UNIT_NODE_TRANSLATE_SPLICE_KIT_H_

#include "node/llm/translate/translate.h"

struct splice_outcome {
    bool same;           /* Both gave equal JSON, or the same error. */
    bool translated;     /* The request was not refused. */
    size_t shared_bytes; /* How much of the result was not copied. */
    bool one_pass;       /* The request was read only once. */
};

/* @body arrives in chunks of @chunk_bytes. One that the scanner refuses counts as the same. */
struct splice_outcome splice_kit_compare(enum dialect from, struct slice body, size_t chunk_bytes,
                                         const struct translate_target *to);

#endif /* TESTS_UNIT_NODE_TRANSLATE_SPLICE_KIT_H_ */
