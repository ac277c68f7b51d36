/* What some teams have instead, in a budget or limit with `each: team`:
 *
 *   exceptions: {search: {limit: 5000}}
 *
 * Each is a merge patch of the spec. Pure. */
#ifndef BASE_SPEC_EXCEPTIONS_H_
#define BASE_SPEC_EXCEPTIONS_H_

#include "base/spec/field.h"

#define EXCEPTIONS "exceptions"

/* Returns a copy of @spec in @doc, with the exception of @team applied and none left. */
yyjson_mut_val *exceptions_apply(yyjson_mut_doc *doc, yyjson_val *spec, struct slice team);

/* Reads the teams' names into the row's member, with commas between them. */
void exceptions_read(struct field_reader *r, const struct field_at *at, const struct field *f,
                     yyjson_val *v, void *to);

/* Refuses a new @spec of @t if an exception makes an invalid one of it. @to is scratch memory of
 * @size bytes for one such struct. */
void exceptions_check(struct field_reader *r, const struct field_at *at,
                      const struct field_table *t, yyjson_val *spec, void *to, size_t size);

#define EXCEPTIONS_ROW(type, text)                                           \
    {EXCEPTIONS,                                                             \
     FIELD_MAP,                                                              \
     FIELD_PATCHES,                                                          \
     FIELD_AT(type, excepted),                                               \
     .read = exceptions_read,                                                \
     .values = "at most 500 teams, each with the fields that differ for it", \
     .doc = (text)}

#endif /* BASE_SPEC_EXCEPTIONS_H_ */
