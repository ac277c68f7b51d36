/* Reads a provider's error, whatever its dialect: its text, and the cause that clients react to. */
#ifndef NODE_LLM_DIALECT_ERROR_READ_H_
#define NODE_LLM_DIALECT_ERROR_READ_H_

#include "base/arena.h"
#include "node/llm/dialect/dialect.h"
#include "node/llm/dialect/error_policy.h"

/* What chat_answer_error() returns for an event that is itself the error object. */
#define ERROR_IN_EVENT "{\"message\":\"error\"}"

enum error_cause {
    ERROR_OTHER,
    ERROR_TOO_LONG, /* The prompt does not fit the model's context window. */
    ERROR_FILTERED, /* A content filter blocked the request. */
    ERROR_RATE_LIMITED,
    ERROR_OVERLOADED
};

struct error_report {
    enum error_cause cause;
    struct slice message; /* The provider's own text, or empty. */
    struct slice param;   /* The request field that it blames, or empty. */
    int status;           /* The HTTP status that its code or type stands for, or 0. */
    int transient_status; /* The 429 or 5xx that it has or stands for, or 0. */
    enum error_suspicion suspicion;
    bool unexplained; /* Nothing in it shows that the provider has failed, rather than refused. */
    bool blames_content; /* Its message hints at a filter, so nothing that it quotes is trusted. */
    bool policy_code;    /* The provider's code is `content_policy_violation`. */
    bool is_nested;      /* It is the member `error` of its body, as in most vendors' formats. */
    bool is_timeout;     /* Its code or type stands for 408, 504 or 524. */
    bool names_load;     /* It has a vendor's code for overload or throttling. */
    int64_t retry_after_ms; /* The delay that Google names in the body, or -1. */
};

/* @body is an error response, an error event or its `error` member. @event is the event's name,
 * which is where Bedrock puts the error's type. The message is allocated in @a. */
void error_read(struct arena *a, struct slice body, struct slice event, struct error_report *ret);

/* Completes @r for the error response @body, whose @status is more reliable than what it names. */
void error_read_status(const char *vendor, int status, struct slice body, struct error_report *r);

/* Whether @name is a vendor's documented code or type for overload or throttling. */
bool error_is_load_code(struct slice name);
/* Lets such a code outweigh words that only suggest a block, such as "policy" or "detected". */
void error_trust_load_code(struct error_report *r);

/* Sets the status, code and message by which clients of dialect @d recognize the cause. For other
 * causes it leaves @e unchanged and returns false. */
bool error_for_client(struct arena *a, enum dialect d, const struct error_report *r,
                      struct dialect_error *e);
/* Returns the provider's own @body, a JSON object, with the code or the words that clients of its
 * dialect @d look for in a context overflow. All other members stay. */
struct slice error_mark_too_long(struct arena *a, enum dialect d, const struct error_report *r,
                                 struct slice body);

#endif /* NODE_LLM_DIALECT_ERROR_READ_H_ */
