#include "node/daemon/dev.h"

#include <stdio.h>
#include <unistd.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/jsonw.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/net/listener.h"
#include "base/threads/log_queue.h"
#include "base/version/version.h"
#include "node/admin/api/api.h"
#include "node/daemon/dev_files.h"
#include "node/daemon/dev_providers.h"
#include "node/daemon/node.h"
#include "node/resources/key_secrets.h"
#include "raft/cluster/propose.h"

#define DEV_TEAM        "default"
#define DEV_LINK_TOKEN  "login-link"
#define DEV_PRINTED_MS  86400000 /* How long a credential that may reach a log is valid. */
#define DEV_LOOK_MS     10       /* Workers tell nobody when they have heard of a key. */
#define DEV_LEVEL_LOOKS 300      /* A level that is held does not rise. */

#define DEV_PASSING_NOTE \
    "             (valid for a day; the permanent one is QUORATE_KEY in the settings)\n"

struct dev {
    char dir[DEV_PATH_BYTES], file[DEV_PATH_BYTES + 32];
    unsigned port; /* Asked for; 0: any. */
    struct node *node;
    char token[AUTH_TOKEN_BYTES];        /* Of the login link, or "". */
    char key[DEV_KEY_BYTES], key_id[16]; /* "": none is known. */
    bool made;                           /* In this life. */
    char passing[DEV_KEY_BYTES];         /* A secret of that key which expires, or "". */
    bool needs_passing;
    unsigned level_looks;
    struct arena arena;
    struct dev_providers providers; /* Its report is NULL until they have been looked for. */
    struct submit submit;
    struct timer timer;
    /* A worker is asked by this letter, one after the other. */
    struct letter letter;
    struct key_memo *memo;
    unsigned at;
    bool ready; /* The worker serves requests, and knows the new providers. */
    bool found; /* The worker has heard of the key; what it thinks of it: */
    enum key_verdict verdict;
};

static void dev_look(struct dev *d);

static void dev_fail(const char *why)
{
    LOG_ERROR("this node must stop", LOG_STR("why", why));
    log_flush();
    _exit(1);
}

/* --- everything is there --- */

static void dev_done(struct dev *d)
{
    const struct config *c = &d->node->cfg;
    const char *key = isatty(STDOUT_FILENO) ? d->key
                      : d->passing[0] != 0  ? d->passing
                                            : "$QUORATE_KEY";
    struct errmsg err = {{0}};
    char admin[300];

    (void)snprintf(admin, sizeof admin, "%s://%s", c->tls_cert != NULL ? "https" : "http",
                   c->listen_admin);
    if (dev_files_write_env(d->dir, c->advertise_gateway, admin, d->key, &err) != 0) {
        dev_fail(err.text);
    }
    (void)printf("quorated " QUORATE_VERSION ": single-node development cluster\n\n%s%s"
                 "gateway      %s\n"
                 "admin        %s\n"
                 "dashboard    %s/ui/%s%s\n"
                 "state        %s\n"
                 "admin token  %s/admin.token\n"
                 "key          %s\n%s"
                 "settings     . %s/env\n\n"
                 "curl %s/v1/chat/completions -H \"Authorization: Bearer %s\" \\\n"
                 "  -d '{\"model\":\"sim/echo\",\"messages\":[{\"role\":\"user\","
                 "\"content\":\"Hello\"}]}'\n\n"
                 "Press Ctrl-C to stop. The next start reuses this state.\n",
                 d->providers.report, d->providers.report[0] != 0 ? "\n" : "", c->advertise_gateway,
                 admin, admin, d->token[0] != 0 ? "#/invitation?token=" : "", d->token, d->dir,
                 d->dir, key, key == d->passing ? DEV_PASSING_NOTE : "", d->dir,
                 c->advertise_gateway, key);
    (void)fflush(stdout);
}

/* --- the login link --- */

static void dev_on_link(struct submit *s)
{
    struct dev *d = CONTAINER_OF(s, struct dev, submit);

    if (s->result.status != 0) {
        d->token[0] = 0;
    }
    if (!d->node->stopping) {
        dev_done(d);
    }
}

static struct cmd dev_link_cmd(void)
{
    return (struct cmd){.type = CMD_TOKEN,
                        .token = {.name = SLICE(DEV_LINK_TOKEN),
                                  .team = SLICE(""),
                                  .owner = SLICE(""),
                                  .role = TOKEN_ADMIN}};
}

static void dev_on_link_ended(struct submit *s)
{
    struct dev *d = CONTAINER_OF(s, struct dev, submit);
    struct cmd cmd = dev_link_cmd();
    char host[256];
    uint16_t port;

    if (d->node->stopping) {
        return;
    }
    if (addr_split(d->node->cfg.listen_admin, host, sizeof host, &port) != 0 ||
        !addr_is_loopback(host)) {
        dev_done(d);
        return;
    }
    auth_token_make(d->token, cmd.token.hash);
    cmd.token.expires_ms = loop_cluster_ms(d->node->loop) + DEV_PRINTED_MS;
    d->submit = (struct submit){.cb = dev_on_link};
    propose(d->node->consensus, &d->submit, &cmd, PROPOSE_NUMBERED);
}

/* Output may be kept in a log. So the link has a token of its own, which lasts for a day or until
 * the next start, and only while the admin port is on loopback. */
static void dev_make_link(struct dev *d)
{
    struct cmd cmd = dev_link_cmd();

    cmd.token.is_delete = true;
    d->submit = (struct submit){.cb = dev_on_link_ended};
    propose(d->node->consensus, &d->submit, &cmd, PROPOSE_NUMBERED);
}

/* --- providers and a key --- */

static void dev_on_made(struct submit *s)
{
    struct dev *d = CONTAINER_OF(s, struct dev, submit);

    if (d->node->stopping) {
        return;
    }
    if (s->result.status != 0) {
        dev_fail("cannot create the development API key or the providers");
    }
    dev_look(d);
}

static void dev_submit(struct dev *d, struct cmd_resource_op *ops, size_t n)
{
    struct consensus *k = d->node->consensus;
    struct cmd cmd = {.type = CMD_RESOURCES};

    cmd.resources.ops = ops;
    cmd.resources.n = n;
    d->submit = (struct submit){.cb = dev_on_made};
    propose(k, &d->submit, &cmd, PROPOSE_NUMBERED);
}

static void dev_make_providers(struct dev *d)
{
    dev_providers_find(d->node, &d->arena, &d->providers);
    if (d->providers.n > 0) {
        dev_submit(d, d->providers.ops, d->providers.n);
    } else {
        dev_look(d);
    }
}

static void dev_make_key(struct dev *d)
{
    struct consensus *k = d->node->consensus;
    struct cmd_resource_op ops[2] = {
        {.kind = KIND_TEAM, .name = SLICE(DEV_TEAM), .spec = SLICE("{}"), .expect_revision = 0},
        {.kind = KIND_KEY, .expect_revision = 0}};
    struct resource r;
    uint8_t mac[32];
    char hex[65];
    struct buf spec;
    struct jsonw w;
    bool has_team = fsm_get(consensus_fsm(k), KIND_TEAM, ops[0].name, &r);

    gov_key_id_make(d->key_id);
    gov_key_make(gov_pepper(d->node->gov), d->key_id, d->key, mac);
    hex_encode(mac, sizeof mac, hex);
    buf_init(&spec, 128);
    jsonw_init_obj(&w, &spec);
    jsonw_kstr(&w, "mac", hex);
    jsonw_kstr(&w, "team", DEV_TEAM);
    jsonw_kraw(&w, "can", SLICE("[\"delegate\"]")); /* For `quoratectl run`. */
    jsonw_obj_end(&w);
    ops[1].name = slice_str(d->key_id);
    ops[1].spec = buf_slice(&spec);
    d->made = true;
    dev_submit(d, has_team ? &ops[1] : ops, has_team ? 1 : 2);
    buf_deinit(&spec);
}

static void dev_on_passing(struct submit *s)
{
    struct dev *d = CONTAINER_OF(s, struct dev, submit);

    if (s->result.status != 0) {
        d->passing[0] = 0;
    }
    if (!d->node->stopping) {
        dev_look(d);
    }
}

/* Returns the key's spec with the further secret d->passing, or "" if it has no room for one. */
static struct slice dev_add_passing(struct dev *d, const struct resource *key)
{
    const int64_t now_ms = loop_cluster_ms(d->node->loop);
    struct key_secrets valid = {.n = 0};
    struct spec_key_secret secret;
    struct jsonw_object out;
    yyjson_val *name, *value;
    yyjson_doc *doc;
    struct spec s;
    size_t i, n;

    if (spec_parse(KIND_KEY, key->name, key->spec, &d->arena, &s, NULL) != 0) {
        return SLICE("");
    }
    for (i = 0; spec_key_secret_at(&s.key, i, &secret); i++) {
        if (secret.until_ms > now_ms) {
            key_secrets_add(&valid, secret.mac, secret.until_ms);
        }
    }
    if (valid.n >= KEY_SECRETS_MAX || json_parse_raw_numbers(key->spec, &doc, NULL) != 0) {
        return SLICE("");
    }
    gov_key_make(gov_pepper(d->node->gov), d->key_id, d->passing, secret.mac);
    key_secrets_add(&valid, secret.mac, now_ms + DEV_PRINTED_MS);
    key_secrets_write(&valid, jsonw_begin(&out));
    yyjson_obj_foreach(yyjson_doc_get_root(doc), i, n, name, value)
    {
        if (!field_is_word(KEY_SECRET_MEMBERS, json_slice(name))) {
            jsonw_key_slice(&out.w, json_slice(name));
            spec_write(&out.w, value);
        }
    }
    yyjson_doc_free(doc);
    return jsonw_finish(&out, &d->arena);
}

/* Output that is no terminal may be kept in a log, so it gets a secret that expires. */
static void dev_make_passing(struct dev *d)
{
    struct consensus *k = d->node->consensus;
    struct cmd_resource_op op = {.kind = KIND_KEY, .name = slice_str(d->key_id)};
    struct cmd cmd = {.type = CMD_RESOURCES, .resources = {.ops = &op, .n = 1}};
    struct resource r;

    d->needs_passing = false;
    if (fsm_get(consensus_fsm(k), KIND_KEY, op.name, &r)) {
        op.spec = dev_add_passing(d, &r);
        op.expect_revision = (int64_t)r.revision;
    }
    if (op.spec.n == 0) {
        dev_look(d);
        return;
    }
    d->submit = (struct submit){.cb = dev_on_passing};
    propose(k, &d->submit, &cmd, PROPOSE_NUMBERED);
}

/* --- is everybody ready? --- */

static void dev_on_answer(struct letter *l)
{
    struct dev *d = CONTAINER_OF(l, struct dev, letter);
    struct resource r;
    bool coming = d->key_id[0] != 0 &&
                  fsm_get(consensus_fsm(d->node->consensus), KIND_KEY, slice_str(d->key_id), &r);
    const bool needs_key = d->verdict != KEY_OK && !d->made;

    if (d->node->stopping) {
        return;
    }
    if (!d->ready || (!d->found && coming) ||
        (fsm_level(consensus_fsm(d->node->consensus)) < CMD_LEVEL &&
         d->level_looks++ < DEV_LEVEL_LOOKS)) {
        timer_start(&d->timer, DEV_LOOK_MS);
    } else if (d->providers.report == NULL) {
        dev_make_providers(d);
    } else if (needs_key) {
        dev_make_key(d);
    } else if (d->needs_passing) {
        dev_make_passing(d);
    } else if (++d->at < d->node->n_workers) {
        dev_look(d);
    } else {
        dev_make_link(d);
    }
}

/* Thread: worker. */
static void dev_ask(struct letter *l)
{
    struct dev *d = CONTAINER_OF(l, struct dev, letter);
    struct worker *w = &d->node->workers[d->at];
    struct view *v = gov_view(w->gov);
    const struct view_key *k;

    d->ready = gov_ready(w->gov) &&
               (d->providers.n == 0 || view_provider_find(v, d->providers.ops[0].name) != NULL);
    d->found = d->ready && view_key_find(v, slice_str(d->key_id)) != NULL &&
               (d->passing[0] == 0 || view_key_check(v, d->memo, slice_str(d->passing),
                                                     loop_expiry_ms(w->loop), &k) != KEY_UNKNOWN);
    d->verdict = d->ready
                     ? view_key_check(v, d->memo, slice_str(d->key), loop_expiry_ms(w->loop), &k)
                     : KEY_UNKNOWN;
    d->letter.deliver = dev_on_answer;
    mailbox_send(d->node->mailbox, &d->letter);
}

static void dev_look(struct dev *d)
{
    d->letter.deliver = dev_ask;
    mailbox_send(d->node->workers[d->at].mailbox, &d->letter);
}

static void dev_on_timer(struct timer *t)
{
    struct dev *d = CONTAINER_OF(t, struct dev, timer);

    if (!d->node->stopping) {
        dev_look(d);
    }
}

void dev_start(struct dev *d, struct node *n)
{
    struct slice rest, token;

    d->node = n;
    d->memo = key_memo_new();
    d->needs_passing = !isatty(STDOUT_FILENO);
    dev_files_key(d->dir, d->key);
    rest = slice_str(d->key);
    if (scan_token(&rest, '-', 2, &token) == 0 &&
        scan_token(&rest, '-', sizeof d->key_id - 1, &token) == 0) {
        (void)slice_copy_str(token, d->key_id, sizeof d->key_id);
    }
    timer_init(&d->timer, n->loop, dev_on_timer);
    dev_look(d);
}

/* --- before the node --- */

int dev_new(const char *dir, unsigned port, struct dev **ret, struct errmsg *err)
{
    struct dev *d = mem_zalloc(sizeof *d);
    int rv = dev_files_make(dir, port, d->dir, err);

    arena_init(&d->arena, NULL);
    if (rv != 0) {
        dev_free(d);
        return rv;
    }
    d->port = port;
    (void)snprintf(d->file, sizeof d->file, "%s/quorated.yaml", d->dir);
    *ret = d;
    return 0;
}

const char *dev_config_file(const struct dev *d)
{
    return d->file;
}

void dev_allow_folder(const struct dev *d, struct config *c)
{
    struct config_texts *paths = &c->confinement.write_paths;
    const char **all = arena_alloc(&c->arena, (paths->n + 1) * sizeof *all);

    for (size_t i = 0; i < paths->n; i++) {
        all[i] = paths->v[i];
    }
    all[paths->n] = d->dir;
    *paths = (struct config_texts){all, paths->n + 1};
}

int dev_check(const struct dev *d, const struct config *c, struct errmsg *err)
{
    char host[256];
    uint16_t port = 0;

    (void)addr_split(c->listen_gateway, host, sizeof host, &port);
    if (d->port == 0 || port == d->port) {
        return 0;
    }
    errmsg_set(err,
               "%s was created with --base-port %u; to use another port, pass a different --dir",
               d->dir, port);
    return Q_EINVAL;
}

void dev_free(struct dev *d)
{
    if (d != NULL) {
        key_memo_free(d->memo);
        arena_deinit(&d->arena);
        mem_free_secret(d, sizeof *d);
    }
}
