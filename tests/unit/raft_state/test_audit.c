/* Tests the state machine's audit log: who changed what, with old and new values but no secrets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "raft/state/fsm_audit.h"
#include "raft/state/fsm_i.h"
#include "tests/unit/raft_state/kit.h"

#define MAC_2 "\"mac\":\"ff112233445566778899aabbccddeeff00112233445566778899aabbccddeeff\""

static struct kit kit;

static int setup(void **state)
{
    kit_start(&kit);
    *state = &kit;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    kit_finish(&kit);
    return 0;
}

static int put_as(const char *who, enum kind kind, const char *name, const char *spec)
{
    struct cmd_resource_op op = {.is_delete = spec == NULL,
                                 .kind = kind,
                                 .name = slice_str(name),
                                 .spec = slice_str(spec != NULL ? spec : ""),
                                 .expect_revision = -1};
    struct cmd c = {.type = CMD_RESOURCES, .who = slice_str(who), .resources = {&op, 1}};

    return kit_apply(&kit, &c);
}

static size_t count(void)
{
    struct chain_link l = {.no = 0};
    size_t n = 0;

    while (fsm_note_next(kit.f, l.no, &l)) {
        n++;
    }
    return n;
}

/* Asserts that the newest record, from its "who" field on, equals @expected. */
static void assert_newest(const char *expected)
{
    struct chain_link l = {.no = 0};
    const char *text;

    while (fsm_note_next(kit.f, l.no, &l)) {
    }
    assert_true(l.no > 0 && l.no == kit.f->s.audit_next);
    text = memmem(l.text.p, l.text.n, "\"who\"", 5);
    assert_non_null(text);
    if (!slice_eq(slice_of(text, (size_t)(l.text.p + l.text.n - text)), slice_str(expected))) {
        fail_msg("it says %.*s", SLICE_FMT(l.text));
    }
}

static void test_nothing_is_logged_below_the_feature_level(void **state)
{
    uint64_t hash;

    (void)state;
    assert_int_equal(put_as("", KIND_TEAM, "a", "{}"), 0);
    assert_int_equal(count(), 0);
    assert_true(kit.f->s.audit_next == 0);
    hash = fsm_hash(kit.f);
    kit_raise_level(&kit);
    assert_int_equal(put_as("alice", KIND_TEAM, "a", "{\"blocked\":true}"), 0);
    assert_int_equal(count(), 1);
    assert_true(fsm_hash(kit.f) != hash);
}

static void test_a_change_logs_only_changed_fields(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    assert_int_equal(put_as("alice", KIND_ORG, "o", "{}"), 0);
    assert_int_equal(put_as("alice", KIND_TEAM, "a", "{\"org\":\"o\"}"), 0);
    assert_newest(
        "\"who\":\"alice\",\"what\":\"create\",\"kind\":\"team\",\"name\":\"a\",\"before\":null,"
        "\"after\":{\"org\":\"o\"}}");
    assert_int_equal(put_as("bob", KIND_TEAM, "a", "{\"blocked\":true,\"org\":\"o\"}"), 0);
    assert_newest(
        "\"who\":\"bob\",\"what\":\"change\",\"kind\":\"team\",\"name\":\"a\",\"before\":{},"
        "\"after\":{\"blocked\":true}}");
    assert_int_equal(put_as("bob", KIND_TEAM, "a", "{\"blocked\":true,\"org\":\"o\"}"), 0);
    assert_int_equal(count(), 3); /* A no-op is not logged. */
    assert_int_equal(put_as("bob", KIND_ORG, "o", NULL), Q_EINVAL);
    assert_int_equal(count(), 3);
    assert_int_equal(put_as("", KIND_TEAM, "a", NULL), 0);
    assert_newest("\"who\":\"\",\"what\":\"delete\",\"kind\":\"team\",\"name\":\"a\","
                  "\"before\":{\"blocked\":true,\"org\":\"o\"},\"after\":null}");
}

static void test_secrets_are_redacted(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    assert_int_equal(put_as("a", KIND_PROVIDER, "p",
                            "{\"api_key\":{\"sealed\":\"AAAA\"},\"base_url\":\"http://h\","
                            "\"dialect\":\"openai\",\"headers\":{\"x\":\"y\"}}"),
                     0);
    assert_newest(
        "\"who\":\"a\",\"what\":\"create\",\"kind\":\"provider\",\"name\":\"p\",\"before\":null,"
        "\"after\":{\"api_key\":\"set\",\"base_url\":\"http://h\",\"dialect\":\"openai\","
        "\"headers\":\"set\"}}");
    assert_int_equal(put_as("a", KIND_PROVIDER, "p",
                            "{\"api_key\":{\"sealed\":\"BBBB\"},\"base_url\":\"http://i\","
                            "\"dialect\":\"openai\",\"headers\":{\"x\":\"y\"}}"),
                     0);
    assert_newest("\"who\":\"a\",\"what\":\"change\",\"kind\":\"provider\",\"name\":\"p\","
                  "\"before\":{\"base_url\":\"http://h\"},\"after\":{\"api_key\":\"changed\","
                  "\"base_url\":\"http://i\",\"headers\":\"unchanged\"}}");
}

static void test_webhook_urls_are_redacted(void **state)
{
    (void)state;
    kit_raise_level(&kit);
    assert_int_equal(put_as("a", KIND_WEBHOOK, "w",
                            "{\"secret\":{\"sealed\":\"AAAA\"},\"url\":\"https://h/T0/hush\"}"),
                     0);
    assert_newest(
        "\"who\":\"a\",\"what\":\"create\",\"kind\":\"webhook\",\"name\":\"w\",\"before\":null,"
        "\"after\":{\"secret\":\"set\",\"url\":\"set\"}}");
}

static void test_key_lifecycle_actions(void **state)
{
    static const struct {
        const char *spec, *action;
    } steps[] = {
        {"{" KIT_MAC ",\"team\":\"t\"}", "create"},
        {"{" MAC_2 ",\"team\":\"t\"}", "rotate"},
        {"{\"disabled\":true," MAC_2 ",\"team\":\"t\"}", "disable"},
        {"{" MAC_2 ",\"team\":\"t\"}", "enable"},
        {"{" MAC_2 ",\"revoked\":true,\"team\":\"t\"}", "revoke"},
    };

    (void)state;
    kit_raise_level(&kit);
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        struct chain_link l = {.no = 0};
        char what[64];
        int n = snprintf(what, sizeof what, "\"what\":\"%s\",\"kind\":\"key\"", steps[i].action);
        assert_int_equal(put_as("a", KIND_KEY, "k", steps[i].spec), 0);
        assert_true(fsm_note_next(kit.f, kit.f->s.audit_next - 1, &l));
        assert_non_null(memmem(l.text.p, l.text.n, what, (size_t)n));
        assert_null(memmem(l.text.p, l.text.n, "2233", 4));
    }
}

static void test_budgets_and_members(void **state)
{
    struct cmd c = {.type = CMD_ADJUST, .who = SLICE("carol")};
    struct audit_view a;

    (void)state;
    kit_raise_level(&kit);
    assert_int_equal(put_as("a", KIND_BUDGET, "b",
                            "{\"limit\":100,\"match\":{\"team\":\"t\"},\"unit\":\"tokens\","
                            "\"window\":{\"every\":\"once\"}}"),
                     0);
    c.adjust.what = CMD_ADJUST_SPENT;
    c.adjust.budget = SLICE("b");
    c.adjust.amount = 30;
    c.adjust.reason = SLICE("a bill");
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_newest(
        "\"who\":\"carol\",\"what\":\"adjust\",\"kind\":\"budget\",\"name\":\"b\","
        "\"before\":{\"limit\":\"100\",\"spent\":\"0\",\"presumed\":\"0\"},"
        "\"after\":{\"limit\":\"100\",\"spent\":\"30\",\"presumed\":\"0\"},\"budget\":\"b\","
        "\"unit\":\"tokens\",\"amount\":\"-30\",\"key\":\"\",\"reason\":\"a bill\"}");
    assert_true(fsm_audit_next(kit.f, 0, &a) && a.no == kit.f->s.audit_next);
    assert_true(kit.res.revision == a.no);
    c = (struct cmd){.type = CMD_MEMBER, .who = SLICE("carol")};
    c.member.name = SLICE("n2");
    c.member.wish = WISH_STANDBY;
    c.member.invite = true;
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_newest("\"who\":\"carol\",\"what\":\"add\",\"kind\":\"member\",\"name\":\"n2\","
                  "\"before\":{\"role\":\"auto\"},\"after\":{\"role\":\"standby\"}}");
    c = (struct cmd){.type = CMD_NOTE, .who = SLICE("carol")};
    c.note.what = SLICE("transfer");
    c.note.kind = SLICE("member");
    c.note.name = SLICE("n1");
    assert_int_equal(kit_apply(&kit, &c), 0);
    assert_newest("\"who\":\"carol\",\"what\":\"transfer\",\"kind\":\"member\",\"name\":\"n1\"}");
}

static int token(const char *name, bool is_delete, uint8_t first)
{
    struct cmd c = {.type = CMD_TOKEN, .who = SLICE("admin")};

    c.token.is_delete = is_delete;
    c.token.name = slice_str(name);
    c.token.role = TOKEN_READ;
    c.token.hash[0] = first;
    return kit_apply(&kit, &c);
}

static void test_tokens(void **state)
{
    uint8_t hash[32] = {7};
    struct token_view t;

    (void)state;
    kit_raise_level(&kit);
    assert_int_equal(token("ci", false, 7), 0);
    assert_newest("\"who\":\"admin\",\"what\":\"create\",\"kind\":\"token\",\"name\":\"ci\","
                  "\"after\":{\"role\":\"read\",\"secret\":\"set\"}}");
    assert_int_equal(token("ci", false, 8), Q_EEXIST);
    assert_int_equal(token("a b", false, 8), Q_EINVAL);
    assert_int_equal(token("other", true, 0), Q_ENOTFOUND);
    assert_true(fsm_token_find(kit.f, hash, &t));
    assert_true(slice_eq(t.name, SLICE("ci")) && t.role == TOKEN_READ && t.expires_ms == 0);
    hash[0] = 8;
    assert_false(fsm_token_find(kit.f, hash, &t));
    assert_int_equal(token("ci", true, 0), 0);
    assert_int_equal(count(), 2);
    hash[0] = 7;
    assert_false(fsm_token_find(kit.f, hash, &t));
    assert_int_equal(token("ci", false, 9), 0);
}

static int log_out(const char *person, int64_t until_ms)
{
    struct cmd c = {.type = CMD_TOKEN, .who = SLICE("admin")};

    c.token.name = slice_str(person);
    c.token.role = TOKEN_LOGOUT;
    c.token.expires_ms = until_ms;
    return kit_apply(&kit, &c);
}

/* A logout is not a token, cannot be undone, and is dropped once its logins have expired. */
static void test_logouts(void **state)
{
    const int64_t until_ms = kit.t_ms + 5000;
    const uint8_t hash[32] = {0};
    struct token_view t;

    (void)state;
    kit_raise_level(&kit);
    assert_int_equal(log_out("ci", until_ms), Q_EINVAL);
    assert_int_equal(log_out("a@b", until_ms), 0);
    assert_int_equal(log_out("a@b", until_ms - 1), 0);
    assert_int_equal(token("a@b", true, 0), Q_ENOTFOUND);
    assert_int_equal(fsm_token_logout_ms(kit.f, SLICE("a@b")), until_ms);
    assert_false(fsm_token_find(kit.f, hash, &t));
    kit.t_ms = until_ms;
    assert_int_equal(log_out("c@d", until_ms + 5000), 0);
    assert_int_equal(fsm_token_logout_ms(kit.f, SLICE("a@b")), 0);
}

static int put_by_team(enum kind kind, const char *name, const char *spec)
{
    struct cmd_resource_op op = {spec == NULL, kind, slice_str(name),
                                 slice_str(spec != NULL ? spec : ""), -1};

    return kit_apply(&kit, &(struct cmd){.type = CMD_RESOURCES,
                                         .who = SLICE("lead"),
                                         .team = SLICE("t"),
                                         .resources = {&op, 1}});
}

static int deliver(uint64_t upto, uint64_t lost, const char *error)
{
    return kit_apply(&kit,
                     &(struct cmd){.type = CMD_NOTIFIED,
                                   .notified = {SLICE("w"), upto, true, lost, slice_str(error)}});
}

static uint64_t add_receiver(void)
{
    kit_raise_level(&kit);
    assert_int_equal(put_as("a", KIND_WEBHOOK, "w",
                            "{\"format\":\"otlp\",\"url\":\"http://127.0.0.1:9/v1/logs\"}"),
                     0);
    return fsm_note_last(kit.f);
}

static void test_a_lesser_role_waits_and_displaces_nothing(void **state)
{
    struct cmd note = {.type = CMD_NOTE, .who = SLICE("lead"), .team = SLICE("t")};
    struct chain_link l = {.no = add_receiver() - 1};
    const uint64_t first = l.no + 1;

    (void)state;
    note.note.what = note.note.kind = note.note.name = SLICE("x");
    assert_int_equal(put_by_team(KIND_KEY, "k", "{" KIT_MAC ",\"team\":\"t\"}"), 0);
    assert_int_equal(deliver(fsm_note_last(kit.f), 0, ""), 0);
    for (size_t i = 0; i < FSM_NOTES_MAX + 10; i++) {
        assert_int_equal(kit_apply(&kit, &note), 0);
    }
    for (uint64_t no = first; no <= fsm_note_last(kit.f); no++) {
        assert_true(fsm_note_kept_next(kit.f, l.no, &l) && l.no == no);
    }
    assert_int_equal(put_by_team(KIND_KEY, "more", "{" MAC_2 ",\"team\":\"t\"}"), Q_EBUSY);
    assert_int_equal(put_as("a", KIND_ORG, "o", "{}"), 0);
    assert_int_equal(put_by_team(KIND_KEY, "k", "{" MAC_2 ",\"team\":\"t\"}"), 0);
    assert_int_equal(put_by_team(KIND_KEY, "k", "{\"disabled\":true," MAC_2 ",\"team\":\"t\"}"), 0);
    assert_int_equal(put_by_team(KIND_KEY, "k", "{" MAC_2 ",\"team\":\"t\"}"), Q_EBUSY);
    assert_int_equal(put_by_team(KIND_KEY, "k", NULL), 0);
    fsm_free(kit_copy(kit.f));

    assert_int_equal(deliver(fsm_note_last(kit.f), 0, ""), 0);
    assert_int_equal(put_by_team(KIND_KEY, "more", "{" MAC_2 ",\"team\":\"t\"}"), 0);
    assert_int_equal(fsm_note_used(kit.f, SLICE("t")), 5000);
}

static void test_a_backlog_spares_steps_and_credit_from_level_11(void **state)
{
    struct cmd c = {.type = CMD_NOTE, .who = SLICE("lead")};
    struct fsm_result r = {0};

    (void)state;
    kit_raise_level_to(&kit, AUDIT_LEVEL_ACCESS);
    assert_int_equal(put_as("a", KIND_WEBHOOK, "w",
                            "{\"format\":\"otlp\",\"url\":\"http://127.0.0.1:9/v1/logs\"}"),
                     0);
    c.team = SLICE(FSM_NOTE_SHARE_CREDIT); /* So that all commands use this share. */
    c.note.what = c.note.kind = c.note.name = SLICE("x");
    for (size_t i = 0; i < 5010; i++) {
        assert_int_equal(kit_apply(&kit, &c), 0);
    }
    for (int is_spared = 0; is_spared < 2; is_spared++) {
        c.type = CMD_SCIM;
        c.by = CMD_BY_SCIM_LOCKOUT;
        assert_false(fsm_note_refuses(kit.f, &c, &r));
        c.by = CMD_BY_SCIM;
        assert_int_equal(fsm_note_refuses(kit.f, &c, &r), !is_spared);
        c.type = CMD_CREDIT;
        assert_int_equal(fsm_note_refuses(kit.f, &c, &r), !is_spared);
        c.type = CMD_BUDGET_REQUEST;
        c.budget_request.what = CMD_BUDGET_STEP;
        assert_int_equal(fsm_note_refuses(kit.f, &c, &r), !is_spared);
        c.budget_request.what = 0;
        assert_true(fsm_note_refuses(kit.f, &c, &r));
        kit_raise_level(&kit);
    }
}

static void test_losses_and_errors_are_kept_once(void **state)
{
    const uint64_t no = add_receiver();
    struct hook_trouble t;

    (void)state;
    assert_int_equal(deliver(0, 0, "status 503"), 0);
    assert_true(fsm_hook_trouble(kit.f, SLICE("w")).is_failing);
    assert_int_equal(deliver(no, 1, ""), 0);
    assert_int_equal(deliver(no, 1, ""), 0);
    t = fsm_hook_trouble(kit.f, SLICE("w"));
    assert_true(t.lost == 1 && !t.is_failing && slice_eq(t.error, SLICE("status 503")));
    assert_int_equal(fsm_hook_audit_least(kit.f), no);
    fsm_free(kit_copy(kit.f));
    assert_int_equal(put_as("a", KIND_WEBHOOK, "w", NULL), 0);
    assert_int_equal(kit.f->tables[FSM_T_HOOK].n, 0);
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_nothing_is_logged_below_the_feature_level),
        T(test_a_change_logs_only_changed_fields),
        T(test_secrets_are_redacted),
        T(test_webhook_urls_are_redacted),
        T(test_key_lifecycle_actions),
        T(test_budgets_and_members),
        T(test_tokens),
        T(test_logouts),
        T(test_a_lesser_role_waits_and_displaces_nothing),
        T(test_a_backlog_spares_steps_and_credit_from_level_11),
        T(test_losses_and_errors_are_kept_once),
    };

    return cmocka_run_group_tests_name("audit", tests, NULL, NULL);
}
