/* The name of a kind, and then arguments of `quoratectl set`, one on each line. Replaying each
 * change on the previous spec must give the new one. Each line is also tried as a flag. */
#include <stddef.h>
#include <stdint.h>

#include "base/check.h"
#include "base/spec/spec.h"
#include "client/update/assign.h"
#include "client/update/flag.h"
#include "client/update/patch.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
    struct slice rest = slice_of((const char *)data, n), line;
    yyjson_mut_doc *doc;
    yyjson_mut_val *spec;
    enum kind kind;

    if (scan_token(&rest, '\n', n, &line) != 0 || kind_parse(line, &kind) != 0) {
        return 0;
    }
    doc = yyjson_mut_doc_new(NULL);
    spec = yyjson_mut_obj(doc);
    while (scan_token(&rest, '\n', n, &line) == 0) {
        yyjson_mut_val *next = yyjson_mut_val_mut_copy(doc, spec);
        struct errmsg err = {{0}};
        struct assign a;
        struct flag flag;
        ASSERT(!flag_find(kind, line, &flag) || flag.path[0] != 0);
        if (assign_parse(line, &a, &err) != 0 ||
            assign_apply(&a, kind_table(kind), doc, next, &err) != 0) {
            ASSERT(err.text[0] != 0);
            continue;
        }
        patch_replay(doc, yyjson_mut_val_mut_copy(doc, spec), next, spec);
        ASSERT(yyjson_mut_equals(spec, next));
        ASSERT(yyjson_mut_obj_size(patch_between(doc, spec, next)) == 0);
    }
    yyjson_mut_doc_free(doc);
    return 0;
}
