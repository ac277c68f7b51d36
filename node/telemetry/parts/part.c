/* The encoding is each part's name and numbers. An amount charged is XORed with the cost,
 * so that it usually takes one byte. */
#include "node/telemetry/parts/part.h"

#define PART_NUMBERS 8

void parts_write(const struct parts *p, struct buf *out)
{
    for (const struct part *v = p->v; v < p->v + p->n; v++) {
        const uint64_t *excess = v->excess_pusd;
        const uint64_t numbers[PART_NUMBERS] = {v->kind,
                                                v->calls,
                                                v->tokens,
                                                v->pusd[PART_COST],
                                                v->pusd[PART_COST] ^ v->pusd[PART_CHARGED],
                                                excess[PART_COST],
                                                excess[PART_COST] ^ excess[PART_CHARGED],
                                                v->age};
        row_add_text(out, v->name);
        for (size_t i = 0; i < PART_NUMBERS; i++) {
            row_add_varint(out, numbers[i]);
        }
    }
}

static bool part_next(struct slice *rest, struct part *ret)
{
    uint64_t v[PART_NUMBERS];
    struct slice name;
    bool ok = row_text(rest, &name) && name.n <= PART_NAME_BYTES;

    for (size_t i = 0; i < PART_NUMBERS && ok; i++) {
        ok = row_varint(rest, &v[i]);
    }
    if (!ok || v[0] == PART_UNDIVIDED || v[0] >= PART_KIND_N_ || v[1] > PART_CALLS_SOME) {
        return false;
    }
    *ret = (struct part){.kind = (enum part_kind)v[0],
                         .calls = (enum part_calls)v[1],
                         .name = name,
                         .tokens = v[2],
                         .pusd = {v[3], v[3] ^ v[4]},
                         .excess_pusd = {v[5], v[5] ^ v[6]},
                         .age = v[7]};
    return true;
}

void parts_read(const struct row *r, enum part_prices prices, struct parts *ret)
{
    struct part whole = {.name = SLICE(""), .tokens = r->input_tokens + r->output_tokens}, left, p;
    struct slice rest = r->parts;
    bool ok = true;

    whole.pusd[prices] = prices == PART_COST ? row_cost(r) : row_charged(r);
    left = whole;
    ret->n = 0;
    while (ok && rest.n > 0) {
        /* The amount charged is too small if a part of it was forgiven after the settlement. */
        ok = ret->n + 1 < PARTS_MAX && part_next(&rest, &p) && p.tokens <= left.tokens &&
             p.pusd[prices] <= left.pusd[prices] && p.excess_pusd[prices] <= p.pusd[prices];
        if (ok) {
            left.tokens -= p.tokens;
            left.pusd[prices] -= p.pusd[prices];
            ret->v[ret->n++] = p;
        }
    }
    if (!ok) {
        left = whole;
        ret->n = 0;
    }
    if (left.tokens > 0 || left.pusd[prices] > 0) {
        ret->v[ret->n++] = left;
    }
}

/* Two underscores end a server's name, but a tool's own name can have them too. Behind a gateway,
 * the next name is the server's. Gemini CLI has mcp_SERVER_TOOL. */
struct slice part_server_of(struct slice tool)
{
    struct slice server = SLICE("");

    for (size_t end = slice_starts(tool, SLICE("mcp__")) ? strlen("mcp__") : 1; end + 2 < tool.n;
         end++) {
        if (tool.p[end] == '_' && tool.p[end + 1] == '_' &&
            (server.n == 0 || slice_ends(server, SLICE("gateway")) ||
             slice_ends(server, SLICE("quorate")))) {
            server = slice_of(tool.p, end++);
        }
    }
    if (server.n == 0 && slice_starts(tool, SLICE("mcp_"))) {
        const size_t at = strlen("mcp_");
        server = slice_of(tool.p, at + slice_find(slice_of(tool.p + at, tool.n - at), '_'));
    }
    return server;
}
