/* Tests the arguments of `quoratectl set`, and the patches that they lead to. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/rng.h"
#include "base/spec/spec.h"
#include "client/update/assign.h"
#include "client/update/patch.h"

static int assign_word(enum kind kind, yyjson_mut_doc *doc, yyjson_mut_val *spec, const char *word,
                       struct errmsg *err)
{
    struct assign a;
    const int rv = assign_parse(slice_str(word), &a, err);

    return rv != 0 ? rv : assign_apply(&a, kind_table(kind), doc, spec, err);
}

static void words_change_a_spec_or_are_refused(void **state)
{
    static const struct {
        enum kind kind;
        const char *words[4], *expected; /* The spec with single quotes, or part of the error. */
    } cases[] = {
        {KIND_BUDGET, {"limit=0.10", "spec.clamp=true"}, "{'limit':0.10,'clamp':true}"},
        {KIND_BUDGET, {"window.tz=UTC", "window=day"}, "{'window':{'tz':'UTC','every':'day'}}"},
        {KIND_BUDGET, {"window.tz=UTC", "window={every: day}"}, "{'window':{'every':'day'}}"},
        {KIND_BUDGET, {"match.tag.a.b=1", "match.team=2"}, "{'match':{'tag.a.b':'1','team':'2'}}"},
        {KIND_BUDGET, {"alerts=5,8,5", "alerts+=[8, 9]", "alerts-=5"}, "{'alerts':[8,9]}"},
        {KIND_BUDGET, {"limit=1", "limit=null", "window.tz-"}, "{}"},
        {KIND_KEY, {"user=[a]: #b=c-", "models=*"}, "{'user':'[a]: #b=c-','models':['*']}"},
        {KIND_KEY, {"models=a,b,c", "models[1]=d", "models.0-"}, "{'models':['d','c']}"},
        {KIND_ROUTE, {"targets+={model: a}", "targets[0].model=4"}, "{'targets':[{'model':'4'}]}"},
        {KIND_DATASET, {"metadata.a\\.b=1", "metadata.c=\"1\""}, "{'metadata':{'a.b':1,'c':'1'}}"},
        {KIND_PROVIDER, {"api_key.value=a", "api_key.env=B"}, "{'api_key':{'env':'B'}}"},
        {KIND_PROVIDER, {"headers.x=1", "proxy=\"\""}, "{'headers':{'x':'1'},'proxy':''}"},
        {KIND_PROMPT, {"params.top_p=high", "params.top_p=0.5"}, "{'params':{'top_p':0.5}}"},
        {KIND_PROMPT, {"messages.0.content=42"}, "{'messages':[{'content':'42'}]}"},
        {KIND_PROMPT, {"messages.0.content={{a}}"}, "{'messages':[{'content':'{{a}}'}]}"},
        {KIND_PROMPT, {"messages.0.content='a' #1"}, "{'messages':[{'content':''a' #1'}]}"},
        {KIND_PROMPT,
         {"messages.0.content=[{text: a}]", "messages.0.content.0.text=[b]"},
         "{'messages':[{'content':[{'text':'[b]'}]}]}"},
        {KIND_TEAM, {"tools+=a"}, "{'tools':['a']}"},
        {KIND_KEY, {"tools+=a"}, "its default applies"},
        {KIND_GUARDRAIL, {"on+=output"}, "its default applies"},
        {KIND_KEY, {"models=a", "models.0-"}, "would be empty"},
        {KIND_PROVIDER, {"api_key=@key.txt"}, "to read a file"},
        {KIND_KEY, {"user=\"null\""}, "{'user':'null'}"},
        {KIND_KEY, {"models"}, "expected FIELD=VALUE"},
        {KIND_KEY, {"models="}, "write models-"},
        {KIND_KEY, {"modles-"}, "unknown field 'modles'"},
        {KIND_KEY, {"=1"}, "expected a field"},
        {KIND_KEY, {"models.=1"}, "expected a field"},
        {KIND_KEY, {"models=a{1,2}"}, "ambiguous"},
        {KIND_KEY, {"models=[a"}, "not valid YAML"},
        {KIND_KEY, {"models=a", "models.1-"}, "no item '1'"},
        {KIND_KEY, {"models=a", "models-=b"}, "does not have"},
        {KIND_KEY, {"models=a", "models-=a"}, "would be empty"},
        {KIND_KEY, {"team.a=b"}, "has no fields"},
        {KIND_BUDGET, {"limit-=1"}, "need a list"},
        {KIND_BUDGET, {"limit+=1"}, "an amount that is set"},
        {KIND_BUDGET, {"limit=0.5usd", "limit+=1"}, "{'limit':1.5}"},
    };

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
        yyjson_mut_val *spec = yyjson_mut_obj(doc);
        struct errmsg err = {{0}};
        char *json;
        int rv = 0;
        for (const char *const *word = cases[i].words; *word != NULL && rv == 0; word++) {
            rv = assign_word(cases[i].kind, doc, spec, *word, &err);
        }
        json = yyjson_mut_val_write(spec, 0, NULL);
        for (char *quote = json; (quote = strchr(quote, '"')) != NULL;) {
            *quote = '\'';
        }
        if (rv == 0 || strstr(err.text, cases[i].expected) == NULL) {
            assert_string_equal(rv == 0 ? json : err.text, cases[i].expected);
        }
        free(json);
        yyjson_mut_doc_free(doc);
    }
}

/* yyjson's JSON Pointer and merge patch are the references. */
static void random_changes_agree_with_a_library(void **state)
{
    struct rng rng;

    (void)state;
    rng_init_seed(&rng, 1);
    for (int round = 0; round < 200; round++) {
        yyjson_mut_doc *doc = yyjson_mut_doc_new(NULL);
        yyjson_mut_val *spec = yyjson_mut_obj(doc), *model = yyjson_mut_obj(doc), *was = NULL;
        for (int step = 0; step < 16; step++) {
            const bool removes = rng_below(&rng, 3) == 0;
            char pointer[] = "/metadata/a/a/a", word[32];
            struct errmsg err = {{0}};
            was = step == 8 ? yyjson_mut_val_mut_copy(doc, spec) : was;
            for (size_t i = 10; i < sizeof pointer; i += 2) {
                pointer[i] = "abc"[rng_below(&rng, 3)];
            }
            pointer[11 + 2 * rng_below(&rng, 3)] = 0;
            (void)snprintf(word, sizeof word, "%s%s", pointer + 1, removes ? "-" : "=x");
            for (char *slash = word; (slash = strchr(slash, '/')) != NULL;) {
                *slash = '.';
            }
            (void)assign_word(KIND_DATASET, doc, spec, word, &err);
            if (removes) {
                (void)yyjson_mut_ptr_remove(model, pointer);
            } else {
                (void)yyjson_mut_ptr_set(model, pointer, yyjson_mut_str(doc, "x"), doc);
            }
            assert_true(yyjson_mut_equals(spec, model));
        }
        assert_true(yyjson_mut_equals(
            yyjson_mut_merge_patch(doc, was, patch_between(doc, was, spec)), spec));
        yyjson_mut_doc_free(doc);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(words_change_a_spec_or_are_refused),
        cmocka_unit_test(random_changes_agree_with_a_library),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
