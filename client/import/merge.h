/* The three-way merge of a repeated import. A resource's annotation has a digest of each field as
 * it was last imported. A field that still has that value follows the import. One that was changed
 * here stays, and if both sides have changed a limit or an allowlist, the stricter result wins. */
#ifndef CLIENT_IMPORT_MERGE_H_
#define CLIENT_IMPORT_MERGE_H_

#include "base/jsonw.h"
#include "base/spec/spec.h"

#define MERGE_APPLIED "litellm/applied"
#define MERGE_SECRET  "api_key"

/* Returns the spec to store, in @doc. @live may be NULL, and @wanted must have annotations. Appends
 * " FIELD" to @kept for each field in which the result differs from @wanted. */
yyjson_mut_val *merge_spec(yyjson_mut_doc *doc, enum kind kind, yyjson_mut_val *live,
                           yyjson_mut_val *wanted, struct buf *kept);
/* Sets a member, or removes it if @value is NULL. @name must outlive @doc. */
void merge_put(yyjson_mut_doc *doc, yyjson_mut_val *obj, const char *name, yyjson_mut_val *value);
void merge_annotate(yyjson_mut_doc *doc, yyjson_mut_val *spec, const char *name, const char *text);
/* Returns an annotation of @spec, or "". */
const char *merge_annotation(yyjson_mut_val *spec, const char *name);

#endif /* CLIENT_IMPORT_MERGE_H_ */
