/* Reads the arguments of `quoratectl set`, and applies them to a spec. The field tables decide how
 * a value is read, so that a text such as "no" or "[a-z]" stays a text. The node validates the
 * result. Messages never repeat a value, which may be a secret. Pure. */
#ifndef CLIENT_UPDATE_ASSIGN_H_
#define CLIENT_UPDATE_ASSIGN_H_

#include "base/spec/field.h"

enum assign_op {
    ASSIGN_SET,      /* FIELD=VALUE */
    ASSIGN_VERBATIM, /* FIELD=@-, for which the caller supplies the text. */
    ASSIGN_UNSET,    /* FIELD- or FIELD=null */
    ASSIGN_APPEND,   /* FIELD+=VALUE */
    ASSIGN_REMOVE,   /* FIELD-=VALUE */
};

struct assign {
    enum assign_op op;
    struct slice path, value;
};

/* @ret borrows @word. Both functions fail with Q_EINVAL. */
int assign_parse(struct slice word, struct assign *ret, struct errmsg *err);
/* Changes @spec, an object of @table in @doc. After a failure it may be partly changed. */
int assign_apply(const struct assign *a, const struct field_table *table, yyjson_mut_doc *doc,
                 yyjson_mut_val *spec, struct errmsg *err);
/* Returns whether @f, which may be NULL, holds a credential. */
bool assign_is_secret(const struct field *f);
/* Returns whether a comma in @text may belong to an item, as in a regular expression. */
bool assign_may_nest(struct slice text);

#endif /* CLIENT_UPDATE_ASSIGN_H_ */
