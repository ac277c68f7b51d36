#include "node/resources/ownership.h"

#include <stdlib.h>

#include "base/json.h"
#include "base/spec/managed_by.h"

void ownership_keep(struct arena *a, const struct fsm *f, struct cmd_resource_op *op)
{
    yyjson_doc *stored = NULL, *written = NULL;
    yyjson_val *owner = NULL;
    struct resource old;

    if (fsm_get(f, op->kind, op->name, &old) &&
        json_parse_raw_numbers(old.spec, &stored, NULL) == 0) {
        owner = yyjson_obj_get(yyjson_doc_get_root(stored), MANAGED_BY);
    }
    if (owner != NULL && json_parse_raw_numbers(op->spec, &written, NULL) == 0 &&
        yyjson_obj_get(yyjson_doc_get_root(written), MANAGED_BY) == NULL) {
        yyjson_mut_doc *doc = yyjson_doc_mut_copy(written, NULL);
        char *text;
        size_t n;
        (void)yyjson_mut_obj_add_val(doc, yyjson_mut_doc_get_root(doc), MANAGED_BY,
                                     yyjson_val_mut_copy(doc, owner));
        text = yyjson_mut_write(doc, 0, &n);
        op->spec = text != NULL ? arena_slice(a, slice_of(text, n)) : op->spec;
        free(text);
        yyjson_mut_doc_free(doc);
    }
    yyjson_doc_free(stored);
    yyjson_doc_free(written);
}
