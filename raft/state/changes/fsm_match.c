#include "raft/state/changes/fsm_match.h"

#include "base/strmap.h"
#include "raft/state/changes/fsm_spec_edit.h"
#include "raft/state/fsm_i.h"

static const enum kind match_rules[] = {KIND_BUDGET, KIND_LIMIT, KIND_GUARDRAIL, KIND_RATECARD};

struct match_move { /* The teams of a key, or the orgs of a team. */
    struct slice from, to;
};

struct match_ops {
    struct buf list;     /* Of struct cmd_resource_op. */
    struct strmap named; /* The rules among them, by kind and name. */
};

static const struct spec_match *match_of(const struct spec *s)
{
    return s->kind == KIND_BUDGET      ? &s->budget.match
           : s->kind == KIND_LIMIT     ? &s->limit.match
           : s->kind == KIND_GUARDRAIL ? &s->guardrail.match
           : s->kind == KIND_RATECARD  ? &s->ratecard.match
                                       : NULL;
}

static struct slice match_owner(const struct spec *s)
{
    return s->kind == KIND_KEY ? s->key.team : s->team.org;
}

/* Returns false if the rule was named before. */
static bool match_name(struct fsm *f, struct match_ops *all, enum kind kind, struct slice name)
{
    const struct slice id = slice_str(arena_printf(&f->arena, "%d %.*s", kind, SLICE_FMT(name)));
    const bool is_new = strmap_get(&all->named, id) == NULL;

    (void)strmap_put(&all->named, id, f);
    return is_new;
}

/* Returns @spec with @owner in place of the former one. A key's org follows from its team. */
static struct slice match_moved(struct fsm *f, struct slice spec, enum kind of, struct slice owner)
{
    const char *field = of == KIND_KEY ? "team" : "org";
    yyjson_mut_doc *edited = fsm_spec_edit_begin(spec);
    yyjson_mut_val *match = yyjson_mut_obj_get(yyjson_mut_doc_get_root(edited), "match");

    if (yyjson_mut_obj_remove_key(match, field) != NULL && owner.n > 0) {
        (void)yyjson_mut_obj_add_strn(edited, match, field, owner.p, owner.n);
    }
    if (of == KIND_KEY) {
        (void)yyjson_mut_obj_remove_key(match, "org");
    }
    return fsm_spec_edit_end(f, edited);
}

/* Returns the team that @m names, or else that of its key. */
static struct slice match_team(struct fsm *f, const struct spec_match *m)
{
    struct spec key;

    return m->team.n == 0 && fsm_spec_of(f, KIND_KEY, m->key, &key) ? key.key.team : m->team;
}

/* A team's rules are looked for under its former org, because some name only a key of it. */
static void match_follow(struct fsm *f, const struct cmd_resource_op *moved, struct match_move move,
                         enum kind kind, struct match_ops *all)
{
    const bool is_key = moved->kind == KIND_KEY;
    char past[NAME_BYTES_MAX + 1];
    struct resource r;
    struct spec s;

    for (struct slice name = SLICE(""); fsm_referrer_next(
             f, is_key ? KIND_KEY : KIND_ORG, is_key ? moved->name : move.from, kind, &name);) {
        if ((kind == KIND_BUDGET || kind == KIND_LIMIT) && spec_is_child(name)) {
            name = fsm_each_past(name, past); /* They follow their parent. */
        } else if (fsm_get(f, kind, name, &r) && fsm_spec_of(f, kind, name, &s) &&
                   (is_key ? match_of(&s)->org.n + match_of(&s)->team.n > 0
                           : slice_eq(match_team(f, match_of(&s)), moved->name)) &&
                   match_name(f, all, kind, name)) {
            const struct cmd_resource_op op = {.kind = kind,
                                               .name = arena_slice(&f->arena, name),
                                               .spec = match_moved(f, r.spec, moved->kind, move.to),
                                               .expect_revision = -1};

            buf_add(&all->list, &op, sizeof op);
        }
    }
}

/* Whether @op gives a key another team, or a team another org, which is then in *@ret. */
static bool match_moves(struct fsm *f, const struct cmd_resource_op *op, struct match_move *ret)
{
    struct spec was, is;
    struct resource r;

    if (op->is_delete || (op->kind != KIND_KEY && op->kind != KIND_TEAM) ||
        !fsm_get(f, op->kind, op->name, &r) || slice_eq(r.spec, op->spec) ||
        !fsm_spec_of(f, op->kind, op->name, &was) ||
        spec_parse(op->kind, op->name, op->spec, &f->arena, &is, NULL) != 0) {
        return false;
    }
    *ret = (struct match_move){match_owner(&was), match_owner(&is)};
    return !slice_eq(ret->from, ret->to) && (op->kind == KIND_KEY || ret->from.n > 0);
}

struct cmd fsm_match_expand(struct fsm *f, const struct cmd *c)
{
    const struct cmd_resource_op *ops = c->resources.ops;
    struct cmd ret = *c;
    struct match_ops all;
    struct match_move move;

    if (f->s.level < LEVEL_ONE_BEHAVIOR) {
        return ret;
    }
    buf_init(&all.list, SIZE_MAX / 2);
    strmap_init(&all.named);
    /* Keys come first: a rule that follows one names no org afterwards. */
    for (const enum kind *of = (const enum kind[]){KIND_KEY, KIND_TEAM, KIND_N_}; *of != KIND_N_;
         of++) {
        for (size_t i = 0; i < c->resources.n; i++) {
            if (ops[i].kind != *of || !match_moves(f, &ops[i], &move)) {
                continue;
            }
            for (size_t k = all.list.n > 0 ? c->resources.n : 0; k < c->resources.n; k++) {
                (void)match_name(f, &all, ops[k].kind, ops[k].name);
                buf_add(&all.list, &ops[k], sizeof ops[k]);
            }
            for (size_t k = 0; k < ARRAY_LEN(match_rules); k++) {
                match_follow(f, &ops[i], move, match_rules[k], &all);
            }
        }
    }
    if (all.list.n > 0) {
        ret.resources.ops = arena_dup(&f->arena, all.list.p, all.list.n);
        ret.resources.n = all.list.n / sizeof *ops;
    }
    strmap_deinit(&all.named);
    buf_deinit(&all.list);
    return ret;
}

/* Whether the key or team @name is known to be outside @owner. */
static bool match_is_outside(struct fsm *f, enum kind kind, struct slice name, struct slice owner,
                             bool changed)
{
    struct resource r;
    struct spec s;

    return owner.n > 0 && fsm_get(f, kind, name, &r) && (changed || r.revision > f->s.revision) &&
           fsm_spec_of(f, kind, name, &s) && !slice_eq(match_owner(&s), owner);
}

void fsm_match_check(struct fsm *f, const struct cmd_resource_op *op, const struct spec *s,
                     bool changed, struct fsm_result *ret)
{
    const struct spec_match *m = op->is_delete ? NULL : match_of(s);
    struct slice team, excepted = op->kind == KIND_BUDGET ? s->budget.excepted : SLICE("");

    if (m == NULL || f->s.level < LEVEL_ONE_BEHAVIOR || spec_is_child(op->name)) {
        return;
    }
    excepted = op->kind == KIND_LIMIT ? s->limit.excepted : excepted;
    team = m->org.n > 0 ? match_team(f, m) : m->team;
    while (excepted.n > 0 && ret->status == 0) {
        const struct slice one = split_next(&excepted, ',');

        if (match_is_outside(f, KIND_TEAM, one, m->org, changed)) {
            fsm_result_fail(
                ret, Q_EINVAL, "%s %.*s: spec.exceptions: the team %.*s is not in the org %.*s",
                kind_name(op->kind), SLICE_FMT(op->name), SLICE_FMT(one), SLICE_FMT(m->org));
        }
    }
    if (match_is_outside(f, KIND_KEY, m->key, m->team, changed)) {
        fsm_result_fail(ret, Q_EINVAL,
                        "%s %.*s: it can never match, because the key %.*s is not in the team %.*s",
                        kind_name(op->kind), SLICE_FMT(op->name), SLICE_FMT(m->key),
                        SLICE_FMT(m->team));
    } else if (match_is_outside(f, KIND_TEAM, team, m->org, changed)) {
        fsm_result_fail(ret, Q_EINVAL,
                        "%s %.*s: it can never match, because the team %.*s is not in the org %.*s",
                        kind_name(op->kind), SLICE_FMT(op->name), SLICE_FMT(team),
                        SLICE_FMT(m->org));
    }
}
