/* The outline of a prompt: the kind and estimated size of each piece, in the provider's order. It
 * is made block by block with the prompt's fingerprint. Its only text is tools' names. Pure. */
#ifndef NODE_TELEMETRY_PARTS_OUTLINE_H_
#define NODE_TELEMETRY_PARTS_OUTLINE_H_

#include "node/llm/dialect/dialect.h"
#include "node/telemetry/parts/part.h"

#define OUTLINE_NAMES_MAX 128

#define OUTLINE_CALL     1u  /* History that ends with a call of a tool. */
#define OUTLINE_UNSIZED  2u  /* Media of unknown length, or a tool that adds to the prompt. */
#define OUTLINE_REPLY    4u  /* The model has written it. */
#define OUTLINE_DEFERRED 8u  /* A definition that counts only where another has its id. */
#define OUTLINE_FREE     16u /* The flags from this one on are the caller's. */

/* It depends only on its block, so that it can be remembered for later turns. */
struct outline_piece {
    uint32_t block; /* The caller's. */
    uint32_t tokens;
    uint32_t name;                  /* A hash, or 0 without a name. */
    uint32_t name_at, namespace_at; /* Offsets in the block, or 0. */
    uint16_t id;                    /* A hash that a call shares with its result. */
    uint8_t kind, flags;
};
struct outline_name {
    uint32_t hash, n;
    char text[PART_NAME_BYTES];
};
struct outline {
    struct buf pieces, names; /* Arrays of those structs. Either can be `full`. */
};

void outline_init(struct outline *o);
void outline_deinit(struct outline *o); /* Accepts a zeroed one. */
/* Adds at least one piece. @kind is PART_DEFINITIONS, PART_SYSTEM or PART_HISTORY. */
void outline_add(struct outline *o, enum dialect d, struct body block, enum part_kind kind);
/* Adds the name of a remembered piece of @block, which outline_find() lacks. */
void outline_add_name(struct outline *o, const struct outline_piece *p, struct body block);

static inline struct outline_piece *outline_pieces(const struct outline *o, size_t *ret_n)
{
    *ret_n = o->pieces.n / sizeof(struct outline_piece);
    return (struct outline_piece *)(void *)o->pieces.p;
}

/* Returns the name with this hash, or NULL. */
static inline const struct outline_name *outline_find(const struct outline *o, uint32_t hash)
{
    for (size_t at = 0; at < o->names.n; at += sizeof(struct outline_name)) {
        const struct outline_name *name = (const void *)(o->names.p + at);
        if (name->hash == hash) {
            return name;
        }
    }
    return NULL;
}

#endif /* NODE_TELEMETRY_PARTS_OUTLINE_H_ */
