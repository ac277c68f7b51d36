/* What a request is for: its target and the host it names. Fuzzed. */
#ifndef BASE_HTTP_TARGET_H_
#define BASE_HTTP_TARGET_H_

#include <stdbool.h>

#include "base/arena.h"
#include "base/slice.h"

struct target {
    /* One spelling for all that mean the same: no double or last slash, printable characters as
     * themselves. What would mean something else as itself stays encoded: '/', '%', '?', '#',
     * blanks, controls, bytes beyond ASCII. */
    struct slice path;
    struct slice query; /* After '?', as it came; "" when none. */
};

/* "/path?query", "http://host/path?query" or "*"; Q_EPROTO otherwise. Parts lie in @text or in
 * @arena. */
[[nodiscard]] int target_parse(struct slice text, struct arena *arena, struct target *ret);

/* A Host header: "host", "host:port", "[v6]:port" or nothing. */
bool target_host_ok(struct slice host);

#endif /* BASE_HTTP_TARGET_H_ */
