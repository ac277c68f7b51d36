/* Tables of requests and answers on their way between two dialects. */
#ifndef TESTS_TRANSLATE_KIT_H_
#define TESTS_TRANSLATE_KIT_H_

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "node/llm/translate/translate.h"

/* Requests, in Gemini's form and in that of chat completions. */
#define G(contents) "{\"contents\":[" contents "]}"
#define GF(fields)  "{\"contents\":[{\"parts\":[{\"text\":\"hi\"}]}]," fields "}"
#define O(fields)   "{\"model\":\"x\"," fields "}"
#define HI          "\"messages\":[{\"role\":\"user\",\"content\":\"hi\"}]"
#define PNG         "iVBORw0KGgoAAAANSUhEUgAAAAEAAAAB"
/* A call with @rest as more members, and its result. */
#define HISTORY(rest)                                                                             \
    "\"messages\":[{\"role\":\"user\",\"content\":\"hi\"},{\"role\":\"assistant\",\"content\":"   \
    "null,\"tool_calls\":[{\"id\":\"call_1\",\"type\":\"function\",\"function\":{\"name\":\"f\"," \
    "\"arguments\":\"{\\\"n\\\":1.50}\"}" rest "}]},{\"role\":\"tool\",\"tool_call_id\":"         \
    "\"call_1\",\"content\":\"sun\"}]"

struct ask {
    enum dialect from, to;
    const char *model, *body;
    const char *parts[4]; /* Must stand in what the provider is asked, in this order; */
    const char *never;    /* this must not. */
};

/* Translates it and looks at what comes out. */
void ask_check(const struct ask *c);

struct answer {
    enum dialect client, provider;
    bool stream;
    const char *said;
    const char *told[6];
    const char *never;
    int rv;
};
/* Whole, and cut into pieces of every size: the client is told the same. */
void answer_check(const struct answer *c);

#endif /* TESTS_TRANSLATE_KIT_H_ */
