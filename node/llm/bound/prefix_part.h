/* Measures and identifies one part of a prompt, independently of all others. Pure. */
#ifndef NODE_LLM_BOUND_PREFIX_PART_H_
#define NODE_LLM_BOUND_PREFIX_PART_H_

#include "node/llm/bound/prefix.h"
#include "node/llm/dialect/prompt.h"

/* A message, a tool, or another value near the top of a request. */
struct prefix_part {
    struct sip_id id; /* Of its canonical form. */
    int64_t media_tokens;
    uint32_t bytes;           /* Of that form; 0 if the part has not been read. */
    uint32_t media_bytes;     /* Those of them that are media. */
    uint32_t skipped_bytes;   /* What the form leaves out. */
    uint32_t signature_bytes; /* Of Google's thought signatures. */
    uint32_t references;      /* To tools whose definitions are loaded on demand. */
    bool cites : 1, unbounded : 1, remote : 1, has_pdfs : 1;
    bool is_volatile : 1, is_reply : 1, is_stored : 1, has_tools : 1;
};

/* Work space for the parts of one request. */
struct prefix_part_reader {
    const struct prefix_request *q;
    struct prompt media;
    struct buf text, skipped;
    uint32_t references, signature_bytes;
    bool has_pdfs, in_data;
};

void prefix_part_reader_init(struct prefix_part_reader *r, const struct prefix_request *q);
void prefix_part_reader_deinit(struct prefix_part_reader *r);
/* Reads @v, which is the top-level member @name or one of its elements. */
struct prefix_part prefix_part_of(struct prefix_part_reader *r, struct slice name, yyjson_val *v);

#endif /* NODE_LLM_BOUND_PREFIX_PART_H_ */
