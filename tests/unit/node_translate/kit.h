/* Helpers for table-driven tests of request and response translation. */
#ifndef TESTS_TRANSLATE_KIT_H_
#define TESTS_TRANSLATE_KIT_H_

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/llm/translate/translate.h"

/* These build Gemini and Chat Completions requests. */
#define G(contents) "{\"contents\":[" contents "]}"
#define GF(fields)  "{\"contents\":[{\"parts\":[{\"text\":\"hi\"}]}]," fields "}"
#define O(fields)   "{\"model\":\"x\"," fields "}"
#define HI          "\"messages\":[{\"role\":\"user\",\"content\":\"hi\"}]"
#define PNG         "iVBORw0KGgoAAAANSUhEUgAAAAEAAAAB"
/* A history with one tool call and its result. @rest adds members to the call. */
#define HISTORY(rest)                                                                             \
    "\"messages\":[{\"role\":\"user\",\"content\":\"hi\"},{\"role\":\"assistant\",\"content\":"   \
    "null,\"tool_calls\":[{\"id\":\"call_1\",\"type\":\"function\",\"function\":{\"name\":\"f\"," \
    "\"arguments\":\"{\\\"n\\\":1.50}\"}" rest "}]},{\"role\":\"tool\",\"tool_call_id\":"         \
    "\"call_1\",\"content\":\"sun\"}]"

struct request_case {
    enum dialect from, to;
    const char *model, *body;
    const char *parts[4];  /* The translated request must contain these, in order. */
    const char *forbidden; /* It must not contain this. */
};

void request_check(const struct request_case *c);

struct response_case {
    enum dialect client, provider;
    bool stream;
    const char *input;
    const char *expected[6];
    const char *forbidden;
    int rv;
};
/* Checks the translation, and that it is identical for every chunk size. */
void response_check(const struct response_case *c);

#endif /* TESTS_TRANSLATE_KIT_H_ */
