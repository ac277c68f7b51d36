/* A row of node/admin/api/calls.def, which describes one route of the admin API.
 *
 * Lists of fields are written as "NAME[:TYPE][MARKS] ...". TYPE is string (the default), text (a
 * string or a number), boolean, integer, a range such as 1..100, number, duration, words such as
 * a|b, object, any, or a list whose schema the OpenAPI description names, such as Strings. A wrong
 * value is refused, but marks change that:
 *
 *   !  The field is required.
 *   ~  A value of another type is reported as ignored, because a release has accepted it.
 *   ?  The handler checks the field, because the rule depends on other input.
 *   -  The field has no effect. It is reported as ignored, and never as unknown.
 *
 * A response may also have TYPE[], TYPE|null, Amount, Time, and the rows of describe/shapes.def. A
 * leading @ stands for the resource kind. */
#ifndef NODE_ADMIN_INPUT_ROW_H_
#define NODE_ADMIN_INPUT_ROW_H_

#include "base/slice.h"

enum api_flag {
    /* The handler starts on the worker, unless it has one of the first two. */
    API_RAFT = 1 << 0,          /* On the Raft loop, after a barrier unless `stale` is set. */
    API_LOCAL = 1 << 1,         /* On the Raft loop, at once. */
    API_RECORDS = 1 << 2,       /* It needs a node that keeps records. */
    API_CONTENT = 1 << 3,       /* It reads recorded content, which is audited. */
    API_READS = 1 << 4,         /* Like a GET, it changes nothing. */
    API_LOW_DISK = 1 << 5,      /* Like a DELETE, it may start on a nearly full disk. */
    API_GATEWAY = 1 << 6,       /* A gateway node handles it itself, as it does reads. */
    API_FORWARDED = 1 << 7,     /* A gateway node may forward it, although it only reads. */
    API_PREVIEWS = 1 << 8,      /* The handler honors input.dry_run. Other writes refuse it. */
    API_OPEN_PREVIEW = 1 << 9,  /* Whoever may read may also preview it. */
    API_STRICT_QUERY = 1 << 10, /* Unknown and repeated names are refused, not reported. */
    API_STRICT_BODY = 1 << 11,
    /* A parser that other APIs share gets all of it, and refuses what is wrong or unknown. */
    API_OWN_QUERY = 1 << 12,
    API_OWN_BODY = 1 << 13,
    API_FILE = 1 << 14,     /* The body is data. */
    API_NULLS = 1 << 15,    /* Any member of the body may be null, unless it is required. */
    API_MONITORS = 1 << 16, /* Its response is sent even if memory is short. */
};

struct call;
struct api_row {
    const char *method, *path;
    unsigned roles;
    void (*handler)(struct call *c);
    const char *description;
    unsigned flags;
    const char *query, *body, *headers; /* Lists of fields. A `body` must be JSON. */
    const char *hint;                   /* A sentence that follows a refusal of input. */
                                        /* The rest is only for the OpenAPI description. */
    const char *returns;                /* The main fields of the response. */
    const char *schema;                 /* Of the whole body. @ stands for the resource kind. */
    const char *result;                 /* The schema of the whole response. */
    const char *names;                  /* The words that may replace the * in the path. */
    const char *media; /* A content type that the response may have instead of JSON. */
    const char *error; /* The response that errors have, if it is not Error. */
};

struct api_field {
    struct slice name, type, marks;
};

#endif /* NODE_ADMIN_INPUT_ROW_H_ */
