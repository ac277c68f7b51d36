/* Inside the scanner: jsonscan.c has what is between strings, jsonscan_string.c what is in them. */
#ifndef BASE_BODY_JSONSCAN_I_H_
#define BASE_BODY_JSONSCAN_I_H_

#include <assert.h>

#include "base/body/data.h"
#include "base/body/jsonindex.h"
#include "base/body/jsonscan.h"
#include "base/body/jsonvec.h"
#include "base/limits.h"

#define JSONSCAN_WORDS_MAX  24
#define JSONSCAN_DEEP_DEPTH 3   /* Values from here on are not indexed. */
#define JSONSCAN_KEY_BYTES  128 /* Longer keys are none of those we look for. */

static_assert(JSON_DEPTH_MAX <= 128, "is_array must have a bit for each level");

/* What may come next. */
enum scan_state {
    SCAN_START,     /* The opening brace. */
    SCAN_KEY_FIRST, /* A key or }. */
    SCAN_KEY,       /* A key (after a comma). */
    SCAN_COLON,
    SCAN_VALUE,
    SCAN_VALUE_FIRST, /* A value or ]. */
    SCAN_AFTER,       /* A comma or the end of the container. */
    SCAN_END,         /* Only white space. */
    SCAN_OPENED, /* The first byte of a string. This and the later states are inside a value. */
    SCAN_STRING, /* Inside a string. */
    SCAN_ESCAPE,
    SCAN_HEX, /* n digits of \u are left. */
    SCAN_NUMBER,
    SCAN_WORD, /* true, false, null */
    SCAN_BAD
};

enum number_state { NUM_MINUS, NUM_ZERO, NUM_INT, NUM_DOT, NUM_FRACTION, NUM_E, NUM_SIGN, NUM_EXP };

/* Words that are looked for. Most keys are ruled out by their length and last byte. */
struct jsonscan_words {
    const char *const *v;
    size_t n;
    uint8_t first[256]; /* By jsonscan_word_hash(): the first word that has it, or n. */
    uint8_t length[JSONSCAN_FIELDS_MAX];
};

static inline uint8_t jsonscan_word_hash(struct slice word)
{
    return __builtin_expect(word.n > 0, 1) ? (uint8_t)(word.n * 27 + (uint8_t)word.p[word.n - 1])
                                           : 0;
}

/* What a key may be: one that is counted, or the name of users' data that starts with a letter. */
#define SCAN_NOTABLE_COUNTED      1u
#define SCAN_NOTABLE_DATA(letter) (1u << ((letter) & 31))

/* The capture of a value that is too long as it is written. */
struct jsonscan_squeeze {
    size_t units; /* Its size so far, without white space and with one byte for an escape. */
    unsigned hex_left;
    bool in_string, is_escaped;
};

/* A word that was counted inside the item that starts at an offset. */
struct jsonscan_hit {
    uint32_t item_at;
    uint8_t word;
    bool is_type;
};

/* See jsonscan_watch_types(). */
struct jsonscan_watch {
    bool (*is_known)(struct slice type);
    const struct jsonscan_value *field;
    unsigned depth;
    bool has_unknown;
    char unknown[JSONSCAN_UNKNOWN_BYTES];
};

/* The types that need no further look have their scan_type_print() in one of these slots. */
#define JSONSCAN_PASSED_SLOTS 64

struct jsonscan {
    const struct jsonvec *vec;
    struct jsonscan_words fields, deep_keys, deep_types;
    unsigned deep[JSONSCAN_WORDS_MAX], types[JSONSCAN_WORDS_MAX];
    uint32_t notable[256]; /* By jsonscan_word_hash(): bits of SCAN_NOTABLE_*. */
    enum body_data data;   /* What the key before the next value says about that value. */
    unsigned data_depth;   /* That of the open container of users' data, or 0. */
    uint64_t floor; /* In the deep loop, a `nest` up to this is that container's or an item's. */
    enum scan_state expect;
    enum number_state number;
    size_t at;      /* Offset of the next byte. */
    unsigned depth; /* 1: in the top-level object. */
    /* One bit for each open container; the lowest is that of the innermost. */
    unsigned __int128 is_array;
    bool is_key;     /* The string is a key. */
    bool type_value; /* The next string is the value of a "type" key. */
    unsigned hex_left;
    uint32_t hex, surrogate;
    const char *word;              /* What is left of true, false, null. */
    char text[JSONSCAN_KEY_BYTES]; /* The key, or the value of "type", unescaped. */
    size_t text_n;
    bool text_long, keep_text;
    bool is_ascii; /* All bytes of the string so far are known to be ASCII. */
    size_t string_at;
    struct jsonscan_value *value; /* The top-level value being read and wanted; NULL. */
    const char *piece;            /* What is being fed. It begins at the offset piece_at. */
    size_t piece_at;
    struct jsonindex index;
    struct jsonindex_member member; /* The top-level member that is being read. */
    struct jsonindex_item item;     /* The element of its array that is being read. */
    size_t object_at;
    char error[96];
    uint64_t squeezed_fields;
    uint64_t other_lengths;
    struct jsonscan_squeeze squeeze;
    struct buf hits;     /* It is `full` if there are too many. */
    struct buf captures; /* The text of the captured values. */
    struct jsonscan_watch watch;
    uint32_t passed[JSONSCAN_PASSED_SLOTS];
    struct jsonscan_value values[JSONSCAN_FIELDS_MAX];
};

/* Q_EPROTO: "offset 17: expected " and @expected. */
[[nodiscard]] int jsonscan_fail(struct jsonscan *s, const char *expected);
void jsonscan_note_type(struct jsonscan *s, struct slice text, unsigned depth);
void jsonscan_index_value(struct jsonscan *s, size_t end);
/* An element of a top-level array has ended before @end, and the next one starts at @at. */
void jsonscan_next_item(struct jsonscan *s, size_t end, size_t at);

/* Passes over the items from @first up to @end of the index of @before, which are the next bytes,
 * and takes over what was found in them. Returns false if they must be fed. */
bool jsonscan_skip_items(struct jsonscan *s, const struct jsonscan *before, size_t first,
                         size_t end);

/* A value has ended just before the offset @end. Deeper values are not recorded. */
static inline void jsonscan_value_done(struct jsonscan *s, size_t end)
{
    if (s->depth < JSONSCAN_DEEP_DEPTH) {
        jsonscan_index_value(s, end);
    }
    s->expect = SCAN_AFTER;
}

/* Whether the bytes of the wanted value before @to may still be needed. */
static inline bool jsonscan_captures(const struct jsonscan *s, size_t to)
{
    return to - s->value->at <= JSONSCAN_SMALL_BYTES ||
           ((s->squeezed_fields >> (s->value - s->values) & 1) != 0 &&
            s->squeeze.units <= JSONSCAN_SMALL_BYTES);
}

static inline bool jsonscan_in_array(const struct jsonscan *s)
{
    return (s->is_array & 1) != 0;
}

/* jsonscan_string.c: from the opening quote, which has been read, to the closing one. */
/* Counts @text if it is one of the words. */
void jsonscan_count(struct jsonscan *s, struct slice text, bool is_type);
/* The @n bytes at @p follow that quote; it consumes them if the string is short. */
int jsonscan_string_begin(struct jsonscan *s, const char *p, size_t n);
/* Consumes some of the @n bytes at @p, which may be none, and advances s->at. */
int jsonscan_string_some(struct jsonscan *s, const char *p, size_t n);

#endif /* BASE_BODY_JSONSCAN_I_H_ */
