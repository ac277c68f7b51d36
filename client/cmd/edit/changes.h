/* Reads the FIELD=VALUE arguments and the flags of a command into one list of changes, and applies
 * them to specs. Functions that return an int have reported their error, and give the exit code. */
#ifndef CLIENT_CMD_EDIT_CHANGES_H_
#define CLIENT_CMD_EDIT_CHANGES_H_

#include "base/spec/spec.h"
#include "client/cli.h"
#include "client/update/assign.h"

struct change {
    struct change *next;
    enum kind kind;
    struct assign assign;
    struct slice flag; /* The flag that asked for it, without dashes; empty for an argument. */
};

struct changes {
    struct arena arena;
    enum kind kind; /* The kind that the command names. */
    struct change *first;
    bool has_read_stdin;
};

/* Reads the words of @args from @from on, and its flags. changes_deinit() follows in any case. */
int changes_init(struct changes *c, enum kind kind, const struct args *args, unsigned from);
void changes_deinit(struct changes *c);
/* Returns whether @word, which stands in the place of the name, is already a change. */
bool changes_is_change(enum kind kind, const char *word);
/* Adds a flag that the kind has. @value is NULL for a switch. */
int changes_add_flag(struct changes *c, struct slice name, const char *value);
void changes_add_text(struct changes *c, enum kind kind, const char *path, const char *text);
/* Returns the first change to @field or a part of it, or to any field if @field is NULL. */
struct change *changes_find(const struct changes *c, enum kind kind, const char *field);
/* Applies those for @kind. Fails with Q_EINVAL, and reports nothing. */
int changes_apply(const struct changes *c, enum kind kind, yyjson_mut_doc *doc,
                  yyjson_mut_val *spec, struct errmsg *err);

#endif /* CLIENT_CMD_EDIT_CHANGES_H_ */
