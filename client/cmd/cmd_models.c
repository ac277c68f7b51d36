/* The models command: what the gateway lists for the caller's key, with the caller's prices. */
#include "base/check.h"
#include "base/jsonw.h"
#include "base/money.h"
#include "client/cmd/cmd.h"
#include "client/login/gateway.h"

/* Picodollars for a token are dollars for a million, with six decimals. */
static void models_write_price(struct jsonw *w, const char *key, yyjson_val *per_token)
{
    char text[AMOUNT_TEXT_BYTES];
    i128 pusd;

    if (amount_parse(json_slice(per_token), 12, &pusd) == 0 && pusd >= 0) {
        jsonw_kstr(w, key, amount_text(pusd, 6, text));
    }
}

static int models_show(struct cli *cli, yyjson_val *models)
{
    static const struct table_column columns[] = {{"name", "NAME", false},
                                                  {"input_usd_per_mtok", "INPUT USD/MTOK", true},
                                                  {"output_usd_per_mtok", "OUTPUT USD/MTOK", true},
                                                  {"max_input_tokens", "CONTEXT", true}};
    yyjson_val *doc = NULL, *model;
    struct buf *rows = owned_buf(cli, TABLE_BYTES_MAX);
    struct jsonw w;
    int rc = CLI_OK;
    size_t i, n;

    jsonw_init(&w, rows);
    jsonw_arr(&w);
    yyjson_arr_foreach(models, i, n, model)
    {
        yyjson_val *context = yyjson_obj_get(model, "context_length");
        jsonw_obj(&w);
        jsonw_kstr(&w, "name", cli_text(model, "id", ""));
        models_write_price(&w, "input_usd_per_mtok", table_at(model, "pricing.prompt"));
        models_write_price(&w, "output_usd_per_mtok", table_at(model, "pricing.completion"));
        if (context != NULL && !yyjson_is_null(context)) {
            jsonw_key(&w, "max_input_tokens");
            jsonw_val(&w, context);
        }
        jsonw_obj_end(&w);
    }
    jsonw_arr_end(&w);
    doc = owned_parse(cli, buf_slice(rows));
    if (doc != NULL) {
        cli_show(cli, doc, columns, ARRAY_LEN(columns));
    } else {
        rc = cli_fail(CLI_REFUSED, "the list of models is too long to show");
    }
    return rc;
}

int cmd_models(struct cli *cli)
{
    /* This is /v1/models in OpenRouter's form, which has prices. */
    struct gateway_call call = {.method = "GET", .path = "/api/v1/models"};
    struct gateway gateway;
    struct arena *arena = owned_arena(cli);
    int rc;

    rc = gateway_open(&gateway, cli, arena);
    if (rc == CLI_OK && (rc = gateway_call(&gateway, &call)) != CLI_OK) {
        (void)cli_fail(rc, "%s", call.err.text);
    } else if (rc == CLI_OK) {
        rc = models_show(cli, yyjson_obj_get(call.doc, "data"));
    }
    return rc;
}
