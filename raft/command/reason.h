/* Why a command failed. The state machine stores an error as text, which can therefore never change
 * (base/spec/README.md). Only this module reads that text. Others use a reason and values. */
#ifndef RAFT_COMMAND_REASON_H_
#define RAFT_COMMAND_REASON_H_

#include "base/err.h"
#include "base/slice.h"

#define REASON_VALUES_MAX 4

enum reason_code {
#define X(code, stored, clear) REASON_##code,
#include "raft/command/reason.def"
#undef X
    REASON_OTHER
};

struct reason {
    enum reason_code code;
    struct slice values[REASON_VALUES_MAX]; /* They point into the message, in its order. */
};

struct reason reason_of(const char *stored);

/* Sets @ret to the clearer wording of @stored, or to @stored itself if there is none. */
void reason_reword(const char *stored, struct errmsg *ret);

/* Returns the path in a message such as "route a: spec.targets.0.model: required", which is "name"
 * or begins with "spec". Returns "" if the message is not about a field of a resource. */
struct slice reason_field(const char *message);

#endif /* RAFT_COMMAND_REASON_H_ */
