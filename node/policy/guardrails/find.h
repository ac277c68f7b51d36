/* What begins at a place of a text: personal data, secrets, addresses. A text may still be coming:
 * whoever needs to see more of it says so, and is asked again. So a stream is read as its whole
 * text is, wherever it was cut. Pure. */
#ifndef NODE_POLICY_GUARDRAILS_FIND_H_
#define NODE_POLICY_GUARDRAILS_FIND_H_

#include <stdbool.h>

#include "base/spec/guardrail.h"

#define FIND_BACK 32 /* Bytes before a place that may tell what stands there. */

/* Each kind gets a loop of its own. */
#define FIND_INLINE static inline __attribute__((always_inline))

struct find {
    struct slice text;
    bool more;   /* The end of the text was seen: what follows may change the result. */
    size_t hint; /* Kept from call to call: the next byte that shows that something may be near. */
    size_t sign; /* The same for '@'. */
    size_t from, to;
    const char *what; /* "email": for people, and in capitals for placeholders. */
};

/* The next place from @at on where something of the kind may begin. */
enum find_kind { FIND_PII = 1, FIND_SECRET = 2, FIND_URL = 4, FIND_INVISIBLE = 8, FIND_MARK = 16 };
size_t find_start_pii(struct find *f, size_t at);
size_t find_start_secret(struct find *f, size_t at);
size_t find_start_other(struct find *f, size_t at, enum find_kind kind);
FIND_INLINE size_t find_start(struct find *f, size_t at, enum find_kind kind)
{
    return kind == FIND_PII      ? find_start_pii(f, at)
           : kind == FIND_SECRET ? find_start_secret(f, at)
                                 : find_start_other(f, at, kind);
}

/* True: it is [f->from, f->to), which does not begin before @at. */
bool find_pii(struct find *f, size_t at, unsigned entities);
bool find_secret(struct find *f, size_t at);
/* An address of none of these hosts. */
bool find_url(struct find *f, size_t at, const struct slice *hosts, size_t n_hosts);
/* Characters that nobody sees and a model reads. */
bool find_invisible(struct find *f, size_t at);

/* --- for the files of this folder --- */
enum {
    FIND_DIGIT = 1,
    FIND_UPPER = 2,
    FIND_LOWER = 4,
    FIND_ALNUM = 7,
    FIND_LOW = 8,     /* _ */
    FIND_DASH = 16,   /* - */
    FIND_LOCAL = 32,  /* .%+ */
    FIND_OPEN = 64,   /* ( */
    FIND_LATIN = 128, /* The first byte of a Latin letter with an accent. */
    FIND_WORD = FIND_ALNUM | FIND_LOW,
    FIND_TOKEN = FIND_WORD | FIND_DASH
};
extern const unsigned char find_class[256];

static inline int find_peek(struct find *f, size_t i)
{
    if (i < f->text.n) {
        return (unsigned char)f->text.p[i];
    }
    f->more = true;
    return -1;
}
static inline bool find_is(struct find *f, size_t i, unsigned kinds)
{
    int c = find_peek(f, i);

    return c >= 0 && (find_class[c] & kinds) != 0;
}
/* A line's end or a tab as it stands in JSON and in code, "\n": its letter is of no word. */
static inline bool find_escape(const struct find *f, size_t at)
{
    const char *p = f->text.p + at;

    return at > 0 && p[-1] == '\\' && (*p == 'n' || *p == 'r' || *p == 't');
}
/* One of @kinds stands before it. */
static inline bool find_follows(const struct find *f, size_t at, unsigned kinds)
{
    return at > 0 && (find_class[(unsigned char)f->text.p[at - 1]] & kinds) != 0 &&
           !find_escape(f, at - 1);
}
/* Nothing of a word stands before it. */
static inline bool find_begins(const struct find *f, size_t at)
{
    return !find_follows(f, at, FIND_WORD);
}
/* The first of the two bytes of a Latin, Greek or Cyrillic letter. */
static inline bool find_leads_letter(int c)
{
    return (c >= 0xc3 && c <= 0xc9) || (c >= 0xce && c <= 0xd3);
}
#define FIND_LOCAL_MAX 64 /* Of an e-mail address before its '@'. */
/* strchr() for a few characters that are known when it is compiled. */
static inline bool find_among(int c, const char *some)
{
    bool is = false;

#pragma GCC unroll 16
    for (size_t i = 0; i < __builtin_strlen(some); i++) {
        is |= c == some[i];
    }
    return is;
}
/* How many of @kinds follow, at most @max. */
static inline size_t find_run(struct find *f, size_t i, unsigned kinds, size_t max)
{
    const unsigned char *p = (const unsigned char *)f->text.p;
    size_t to = i, end = i + max < f->text.n ? i + max : f->text.n;

    while (to < end && (find_class[p[to]] & kinds) != 0) {
        to++;
    }
    if (to >= end && to - i < max) {
        f->more = true;
    }
    return to - i;
}
size_t find_run_long(struct find *f, size_t at, unsigned kinds, size_t max); /* Faster for many. */
bool find_text(struct find *f, size_t at, const char *text);                 /* It stands there. */
static inline bool find_hit(struct find *f, size_t from, size_t to, const char *what)
{
    f->from = from;
    f->to = to;
    f->what = what;
    return true;
}

struct guard_case;
struct guard_mark;
/* A placeholder that was made for this request. */
bool find_mark(const struct guard_case *c, struct find *f, size_t at, struct guard_mark **ret);

#endif /* NODE_POLICY_GUARDRAILS_FIND_H_ */
