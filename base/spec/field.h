/* Fields as data. A table says all there is to say about an object that people write: names, types,
 * units, defaults, where a field has an effect, one sentence each. From it come the reader below
 * with its messages, the lenient reader for what people type, and the texts that `quoratectl` and
 * the documents have of it.
 *
 * Reading is pure: the state machine reads what the log holds with the same tables, and must come
 * to the same result in every version. So a row may be added, and what a row takes may not change.
 */
#ifndef BASE_SPEC_FIELD_H_
#define BASE_SPEC_FIELD_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/err.h"
#include "base/json.h"
#include "base/levels.h"

#define FIELD_TEXT_MAX    65536 /* Bytes of a text that has no smaller bound. */
#define FIELD_SEVERAL_MAX 500

/* What is written, and the type of the member that it is read into. */
enum field_type {
    FIELD_BOOL,     /* bool */
    FIELD_COUNT,    /* int64_t: a whole number up to `max`. */
    FIELD_DECIMAL,  /* int64_t: in units of 10^-decimals, rounded up, up to `max`. */
    FIELD_WORD,     /* An enum: the place of the word in `values`. */
    FIELD_TEXT,     /* struct slice, and so are the next: at most `max` bytes. */
    FIELD_NAME,     /* The name of a resource of kind `of`. */
    FIELD_URL,      /* http or https, a host, perhaps a port and a path. */
    FIELD_ZONE,     /* "Europe/Paris" */
    FIELD_DATE,     /* "2026-01-15" */
    FIELD_ADDR,     /* HOST:PORT */
    FIELD_FILE,     /* Of a node; may be relative to the file that names it. */
    FIELD_FOLDER,   /* The same. */
    FIELD_TIME,     /* int64_t: "2026-12-31T00:00:00Z" in milliseconds since 1970. */
    FIELD_DURATION, /* uint64_t: "3s" in milliseconds, up to `max`. */
    FIELD_SIZE,     /* uint64_t: "32MiB" in bytes, up to `max`. */
    FIELD_HEX,      /* uint8_t[32]: 64 hexadecimal digits. */
    FIELD_OBJECT,   /* What `table` says; its members are counted from this row's. */
    FIELD_LIST,     /* Of what `item` says. Read by `read`, as the next two are. */
    FIELD_TAGS,     /* The fields "tag.<k>" of the object, all of them in one row. */
    FIELD_MAP,      /* Any names, with texts. */
    FIELD_LATER     /* Not enforced by this version: refused by name. */
};

enum {
    FIELD_REQUIRED = 1,   /* An object without it is refused. */
    FIELD_HIDDEN = 2,     /* Only we write it: read, and never spoken of. */
    FIELD_ELSEWHERE = 4,  /* `otherwise` is what the user of the struct does when it finds 0. */
    FIELD_FILLED = 8,     /* Neither an empty text nor 0. */
    FIELD_ALWAYS = 16,    /* `when` holds for what the log has too. */
    FIELD_CSTR = 32,      /* A text's member is a `const char *`. */
    FIELD_GIVEN = 64,     /* Required, but another field may stand for it before it is stored. */
    FIELD_SIGNED = 128,   /* A FIELD_DECIMAL may be negative, down to -max. */
    FIELD_VERBATIM = 256, /* The user's own JSON, whose members keep their order. */
    FIELD_KEPT = 512, /* A file that omits it keeps the stored value (node/resources/omitted.h). */
    FIELD_SEVERAL = 1024, /* A list of such texts is read too, with commas between them. */
    FIELD_PATCHES = 2048  /* The values of this map are parts of the object that has it. */
};

/* A place, for messages: "spec.targets.0.model". */
struct field_at {
    const struct field_at *up;
    const char *name; /* NULL: `index` in a list. */
    size_t index;
};

struct field_table;
struct field_reader {
    struct arena *arena;
    struct errmsg *err;
    int rv;
    bool is_new;       /* Written now, not read from the log or the state. */
    struct slice name; /* Of the resource. */
    char place[256];   /* Of the first error: "spec.match.team". */
};

struct field {
    const char *name;
    enum field_type type;
    unsigned flags;
    size_t at;          /* offsetof() */
    int64_t max, unset; /* @unset: the number when it is not given and `otherwise` is NULL. */
    int decimals;
    int of;                /* enum kind */
    int level;             /* Members below this feature level (base/levels.h) would refuse it. */
    const char *values;    /* FIELD_WORD: all words. Others: what is expected, where the type does
                             * not say it well enough. */
    const char *later;     /* FIELD_WORD: words that this version does not enforce. */
    const char *newer;     /* Of its words: only these need its `level`. */
    const char *unit;      /* "usd": may follow the number. Others: only told. */
    const char *otherwise; /* The default as one would write it. */
    const char *unless;    /* FIELD_REQUIRED, but not beside one of these. */
    const char *when;      /* "mode=hard", "dialect=!sim": has an effect only where another field
                             * begins with one of these words, or with none of them, */
    const char *effect;    /* "only for mode hard: others refuse nothing". */
    const char *doc;       /* One sentence. */
    const struct field_table *table; /* FIELD_OBJECT */
    const struct field *item;        /* FIELD_LIST */
    /* Instead of what the type does. @to is the struct, not the member. */
    void (*read)(struct field_reader *r, const struct field_at *at, const struct field *f,
                 yyjson_val *v, void *to);
};

struct field_table {
    const char *doc; /* One sentence: what it is. */
    const struct field *rows;
    size_t n;
    int level;         /* Of a kind: members below this feature level do not know it. */
    const char *whole; /* The members that a text in its place stands for: "provider/model". */
    /* What no single field can tell. All of them have been read into @to by now. */
    void (*check)(struct field_reader *r, const struct field_at *at, yyjson_val *obj, void *to);
};
#define FIELD_AT(type, member) .at = offsetof(struct type, member)
#define FIELD_NOT_YET(text)    {.name = (text), .type = FIELD_LATER}
/* The same; @way: what to do meanwhile. */
#define FIELD_INSTEAD(text, way) {.name = (text), .type = FIELD_LATER, .effect = way}
#define FIELD_ROWS(array)        .rows = (array), .n = sizeof(array) / sizeof((array)[0])

/* Returns whether @word is one of @words, which are separated by spaces. */
bool field_is_word(const char *words, struct slice word);
/* The first error stays, later ones are dropped. "spec.match.team: ..." */
void field_fail(struct field_reader *r, const struct field_at *at, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* @v is not what @f expects: says what it is, what is expected, and the way out. */
void field_refuse(struct field_reader *r, const struct field_at *at, const struct field *f,
                  yyjson_val *v);
/* Reads all of @obj (NULL: absent) into the struct @to. */
void field_read(struct field_reader *r, const struct field_at *at, const struct field_table *t,
                yyjson_val *obj, void *to);
/* The same, but it goes on after a field that is wrong, and reports each to @fault. */
void field_read_faults(struct field_reader *r, const struct field_at *at,
                       const struct field_table *t, yyjson_val *obj, void *to,
                       void (*fault)(void *arg, const char *text), void *arg);
/* One value into @to, which is the member, as its type says. */
void field_value(struct field_reader *r, const struct field_at *at, const struct field *f,
                 yyjson_val *v, void *to);
/* A list of at most FIELD_RANGES_MAX addresses and CIDR ranges, for FIELD_RANGES_ROW. */
#define FIELD_RANGES_MAX 256
void field_read_ranges(struct field_reader *r, const struct field_at *at, const struct field *f,
                       yyjson_val *v, void *to);
extern const struct field field_range;
/* The row of a `struct ip_ranges`. */
#define FIELD_RANGES_ROW(text, type, member, ...)                \
    {text,                                                       \
     FIELD_LIST,                                                 \
     FIELD_AT(type, member),                                     \
     .read = field_read_ranges,                                  \
     .item = &field_range,                                       \
     .values = "a list of at most 256 addresses or CIDR ranges", \
     __VA_ARGS__}
/* A scalar of @text alone, as a default is written. False: @f does not take it. */
bool field_scalar(const struct field *f, struct slice text, struct arena *arena, void *to);
/* Whether @v has the JSON type that @f is read from: "600" is no number. */
bool field_json_fits(const struct field *f, yyjson_val *v);
/* Refuses what members of the cluster do not know yet that are at @level. */
void field_check_level(struct field_reader *r, const struct field_at *at,
                       const struct field_table *t, yyjson_val *obj, int level);
/* Whether @f has an effect in @obj of @t. */
bool field_matters(const struct field *f, const struct field_table *t, yyjson_val *obj);

/* "a whole number from 0 to 100": what @f expects, after "expected ". */
void field_expects(const struct field *f, struct buf *out);
/* What is wrong with an address, after "expected "; NULL: nothing. */
const char *field_url_fault(struct slice url);
/* Whether it is spoken of: this version enforces it, and people write it. */
bool field_is_told(const struct field *f);
/* "org blocked": all that are spoken of, or "none". */
void field_add_names(const struct field_table *t, struct buf *out);
/* NULL: there is none. "tag.app" finds "tag.<k>". */
const struct field *field_find(const struct field_table *t, struct slice name);
/* The text of a number or of a text. */
struct slice field_text(yyjson_val *v);

#endif /* BASE_SPEC_FIELD_H_ */
