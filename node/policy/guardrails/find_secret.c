/* Secrets: by the forms that vendors give them, and what is called a password. */
#include <ctype.h>
#include <string.h>

#include "base/check.h"
#include "node/policy/guardrails/find.h"

#define SECRET_MAX 16384 /* Bytes of one. */

static const struct {
    char begin[17];
    unsigned kinds;
    size_t min, max;
    bool digit; /* One must be there: else it is a name. */
} secret_forms[] = {
    {"AKIA", FIND_DIGIT | FIND_UPPER, 16, 16, false},
    {"ASIA", FIND_DIGIT | FIND_UPPER, 16, 16, false},
    {"AGE-SECRET-KEY-1", FIND_DIGIT | FIND_UPPER, 58, SECRET_MAX, false},
    {"AIza", FIND_TOKEN, 35, SECRET_MAX, false},
    {"dop_v1_", FIND_ALNUM, 64, SECRET_MAX, false},
    {"dckr_pat_", FIND_TOKEN, 27, SECRET_MAX, false},
    {"GOCSPX-", FIND_TOKEN, 28, SECRET_MAX, false},
    {"ghp_", FIND_ALNUM, 36, SECRET_MAX, false},
    {"gho_", FIND_ALNUM, 36, SECRET_MAX, false},
    {"ghu_", FIND_ALNUM, 36, SECRET_MAX, false},
    {"ghs_", FIND_ALNUM, 36, SECRET_MAX, false},
    {"ghr_", FIND_ALNUM, 36, SECRET_MAX, false},
    {"github_pat_", FIND_WORD, 22, SECRET_MAX, false},
    {"glpat-", FIND_TOKEN, 20, SECRET_MAX, false},
    {"glrt-", FIND_TOKEN, 20, SECRET_MAX, false},
    {"glsa_", FIND_WORD, 41, SECRET_MAX, false},
    {"gsk_", FIND_ALNUM, 48, SECRET_MAX, false},
    {"hf_", FIND_ALNUM, 30, SECRET_MAX, false},
    {"hvb.", FIND_TOKEN, 24, SECRET_MAX, true},
    {"hvs.", FIND_TOKEN, 24, SECRET_MAX, true},
    {"lin_api_", FIND_ALNUM, 40, SECRET_MAX, false},
    {"npm_", FIND_ALNUM, 36, SECRET_MAX, false},
    {"pplx-", FIND_ALNUM, 48, SECRET_MAX, false},
    {"pypi-AgE", FIND_TOKEN, 50, SECRET_MAX, false},
    {"qk-", FIND_TOKEN, 21, SECRET_MAX, true},
    {"rk_live_", FIND_ALNUM, 16, SECRET_MAX, false},
    {"rk_test_", FIND_ALNUM, 16, SECRET_MAX, false},
    {"sk_live_", FIND_ALNUM, 16, SECRET_MAX, false},
    {"sk_test_", FIND_ALNUM, 16, SECRET_MAX, false},
    {"sk-", FIND_TOKEN, 20, SECRET_MAX, true},
    {"shpat_", FIND_ALNUM, 32, SECRET_MAX, false},
    {"SG.", FIND_TOKEN | FIND_LOCAL, 66, 66, false},
    {"whsec_", FIND_ALNUM, 32, SECRET_MAX, false},
    {"xai-", FIND_ALNUM, 64, SECRET_MAX, false},
    {"xapp-", FIND_ALNUM | FIND_DASH, 30, SECRET_MAX, true},
    {"xoxa-", FIND_ALNUM | FIND_DASH, 10, SECRET_MAX, true},
    {"xoxb-", FIND_ALNUM | FIND_DASH, 10, SECRET_MAX, true},
    {"xoxo-", FIND_ALNUM | FIND_DASH, 10, SECRET_MAX, true},
    {"xoxp-", FIND_ALNUM | FIND_DASH, 10, SECRET_MAX, true},
    {"xoxr-", FIND_ALNUM | FIND_DASH, 10, SECRET_MAX, true},
    {"xoxs-", FIND_ALNUM | FIND_DASH, 10, SECRET_MAX, true},
    {"ya29.", FIND_TOKEN, 20, SECRET_MAX, false},
    {"ya29.c.", FIND_TOKEN, 20, SECRET_MAX, false},
};

static bool secret_has_digit(const char *p, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (isdigit((unsigned char)p[i])) {
            return true;
        }
    }
    return false;
}

static bool secret_form(struct find *f, size_t at)
{
    const int first = find_peek(f, at), second = find_peek(f, at + 1);

    for (size_t i = 0; i < ARRAY_LEN(secret_forms); i++) {
        const char *begin = secret_forms[i].begin;
        size_t from, n;
        if (first != begin[0] || second != begin[1] || !find_text(f, at, begin)) {
            continue;
        }
        from = at + strlen(begin);
        n = find_run_long(f, from, secret_forms[i].kinds, secret_forms[i].max);
        if (n >= secret_forms[i].min && !(n == 16 && find_is(f, from + n, FIND_WORD)) &&
            (!secret_forms[i].digit || secret_has_digit(f->text.p + from, n))) {
            return find_hit(f, at, from + n, "secret");
        }
    }
    return false;
}

static bool secret_jwt(struct find *f, size_t at)
{
    size_t i = at;

    for (int part = 0; part < 3; part++) {
        size_t n;
        if (part > 0 && find_peek(f, i++) != '.') {
            return false;
        }
        if (part < 2 && !find_text(f, i, "eyJ")) {
            return false;
        }
        n = find_run_long(f, i, FIND_TOKEN, SECRET_MAX);
        if (n < 10) {
            return false;
        }
        i += n;
    }
    return find_hit(f, at, i, "secret");
}

/* --- private keys --- */

/* Line ends, also as they stand in JSON and in code. */
static size_t pem_gap(struct find *f, size_t i)
{
    for (;;) {
        int c = find_peek(f, i);
        if (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
            i++;
        } else if (c == '\\' && (find_peek(f, i + 1) == 'n' || find_peek(f, i + 1) == 'r')) {
            i += 2;
        } else {
            return i;
        }
    }
}

static size_t pem_line(struct find *f, size_t i)
{
    size_t n = 0;

    do {
        n += find_run_long(f, i + n, FIND_ALNUM, SECRET_MAX - n);
    } while (n < SECRET_MAX && find_among(find_peek(f, i + n), "+/=") && ++n < SECRET_MAX);
    return n;
}

/* "-----BEGIN RSA PRIVATE KEY-----", its lines, and its end if that is there. */
static bool secret_pem(struct find *f, size_t at)
{
    size_t i = at + 11, end, n;

    if (!find_text(f, at, "-----BEGIN ")) {
        return false;
    }
    while (!find_text(f, i, "PRIVATE KEY")) {
        n = find_run(f, i, FIND_UPPER, 16);
        if (n == 0 || find_peek(f, i + n) != ' ' || i > at + 40) {
            return false;
        }
        i += n + 1;
    }
    i += 11;
    i += find_text(f, i, " BLOCK") ? 6 : 0;
    end = i + find_run(f, i, FIND_DASH, 5);
    for (i = pem_gap(f, end); i - at < SECRET_MAX; i = pem_gap(f, i + n)) {
        n = pem_line(f, i);
        if (n == 0 || (n < 32 && !find_text(f, pem_gap(f, i + n), "-----END"))) {
            break;
        }
        end = i + n;
    }
    if (find_text(f, i, "-----END")) {
        for (end = i + 8; find_is(f, end, FIND_UPPER | FIND_DASH) || find_peek(f, end) == ' ';) {
            end++;
            if (end >= i + 13 && find_text(f, end - 5, "-----")) {
                break;
            }
        }
    }
    return find_hit(f, at, end, "secret");
}

/* --- passwords --- */

enum password_name { NAME_OTHER, NAME_SECRET, NAME_PWD, NAME_HEADER };

/* By how the name before @at ends, however it is spelled: DB_PASSWORD, "clientSecret", API key. */
static enum password_name password_name(const struct find *f, size_t at)
{
    static const struct {
        const char *end;
        size_t n;
        enum password_name is;
    } names[] = {
#define NAME(end, is) {end, sizeof(end) - 1, NAME_##is}
        NAME("pagetoken", OTHER),      NAME("nexttoken", OTHER),     NAME("nuationtoken", OTHER),
        NAME("token", SECRET),         NAME("password", SECRET),     NAME("passwd", SECRET),
        NAME("passphrase", SECRET),    NAME("dbpass", SECRET),       NAME("secret", SECRET),
        NAME("apikey", SECRET),        NAME("secretkey", SECRET),    NAME("accesskey", SECRET),
        NAME("privatekey", SECRET),    NAME("accountkey", SECRET),   NAME("pwd", PWD),
        NAME("authorization", HEADER), NAME("passwort", SECRET),     NAME("smtppass", SECRET),
        NAME("mailpass", SECRET),      NAME("redispass", SECRET),    NAME("adminpass", SECRET),
        NAME("encryptionkey", SECRET), NAME("signingkey", SECRET),   NAME("masterkey", SECRET),
        NAME("secretkeybase", SECRET), NAME("scriptionkey", SECRET),
#undef NAME
    };
    char name[sizeof "authorization" - 1] = {0};
    size_t n = 0;

    for (size_t i = 1; i <= at && i <= FIND_BACK && n < sizeof name; i++) {
        unsigned char c = (unsigned char)f->text.p[at - i];
        if ((find_class[c] & (FIND_UPPER | FIND_LOWER)) != 0) {
            if (n == 0 && !find_among(c | 0x20, "densty")) {
                return NAME_OTHER; /* None of them ends so. */
            }
            name[sizeof name - ++n] = (char)(c | 0x20);
        } else if (n == 0 ? !find_among(c, " \t\"'\\*`]") : !find_among(c, "_- ")) {
            break;
        }
    }
    if (n < 3) {
        return NAME_OTHER;
    }
#pragma GCC unroll 32 /* Each becomes a comparison with a constant. */
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *end = name + sizeof name - names[i].n;
        if (*end == *names[i].end && memcmp(end, names[i].end, names[i].n) == 0) {
            return names[i].is;
        }
    }
    return NAME_OTHER;
}

/* `oauth2.access_token`, `sha256-hashed`: words with one short number inside. */
static bool password_is_code(struct slice s)
{
    size_t digits = 0;
    bool joined = false;

    for (size_t i = 0; i < s.n; i++) {
        unsigned char c = (unsigned char)s.p[i];
        if (isdigit(c)) {
            digits++;
        } else if (find_among(c, "._-")) {
            joined = joined || (i > 0 && isdigit((unsigned char)s.p[i - 1]));
        } else if (!islower(c)) {
            return false;
        }
    }
    return joined && digits <= 3;
}

/* What a person or a machine has made up; no variable, call or word. @literal: it is no code, so
 * that round brackets are no call. */
static bool password_is_one(struct slice s, bool literal)
{
    bool letter = false, other = false;

    if (s.n < 8 || find_among(s.p[0], "$<{(%[*")) {
        return false;
    }
    for (size_t i = 0; i < s.n; i++) {
        unsigned char c = (unsigned char)s.p[i];
        if (find_among(c, "{}<>[]") || (!literal && find_among(c, "()"))) {
            return false;
        }
        letter = letter || isalpha(c);
        other = other || isdigit(c) || find_among(c, "!@#$%^&*+");
    }
    return letter && other;
}

/* Passes over spaces, Markdown's bold and an opening quote. */
static size_t password_gap(struct find *f, size_t i)
{
    i += find_text(f, i, "** ") ? 3 : 0;
    for (size_t end = i + FIND_BACK; i < end && find_among(find_peek(f, i), " \t");) {
        i++;
    }
    return i + (find_text(f, i, "\\\"") ? 2 : find_among(find_peek(f, i), "\"'`"));
}

static bool password_value(struct find *f, size_t i)
{
    bool quoted = find_among(f->text.p[i - 1], "\"'"), literal;
    struct slice value;
    size_t from;

    for (from = i; i - from < SECRET_MAX; i++) {
        int c = find_peek(f, i);
        if (c <= ' ' || find_among(c, "\"'`\\")) {
            break;
        }
    }
    literal = quoted && find_is(f, from, FIND_ALNUM) && f->text.p[i - 1] != ')' &&
              find_peek(f, i) == f->text.p[from - 1];
    while (i > from && find_among(f->text.p[i - 1], ",;.)")) {
        i--;
    }
    value = slice_of(f->text.p + from, i - from);
    return password_is_one(value, literal) && (quoted || !password_is_code(value)) &&
           find_hit(f, from, i, "secret");
}

/* "://user:password@host", from its user on. */
static bool password_in_url(struct find *f, size_t at)
{
    size_t from = at + find_run(f, at, FIND_TOKEN | FIND_LOCAL, FIND_LOCAL_MAX), i;

    if (find_peek(f, from++) != ':') {
        return false;
    }
    for (i = from; find_peek(f, i) != '@'; i++) {
        if (find_peek(f, i) <= ' ' || find_among(find_peek(f, i), "/?\"',<{[")) {
            return false;
        }
    }
    return i - from > 4 && !find_among(f->text.p[from], "$*") &&
           !slice_ieq(slice_of(f->text.p + from, i - from), SLICE("password")) &&
           find_hit(f, from, i, "secret");
}

/* An address that is all it takes to write to a chat, from its host on: its path is the secret. */
static bool secret_webhook(struct find *f, size_t at)
{
    static const char *const hooks[] = {"hooks.slack.com/services/", "hooks.slack.com/workflows/",
                                        "hooks.slack.com/triggers/", "discord.com/api/webhooks/"};

    for (size_t k = 0; k < ARRAY_LEN(hooks); k++) {
        size_t from, i, n = 0;
        if (find_peek(f, at) != hooks[k][0] || !find_text(f, at, hooks[k])) {
            continue;
        }
        from = i = at + strlen(hooks[k]);
        for (int part = 0; part < 4 && n < 24 && f->text.p[i - 1] == '/'; part++) {
            n = find_run_long(f, i, FIND_TOKEN, SECRET_MAX);
            i += n + (n < 24 && find_peek(f, i + n) == '/');
        }
        return n >= 24 && !slice_ends(slice_of(f->text.p, i), SLICE("XXXXXXXX")) &&
               find_hit(f, from, i, "secret");
    }
    return false;
}

/* At the colon of "123456789:AA...": the number of the bot stays. */
static bool secret_telegram(struct find *f, size_t at)
{
    size_t n;

    if (at < 6 || !find_follows(f, at, FIND_DIGIT) || !find_text(f, at, ":AA")) {
        return false;
    }
    n = find_run_long(f, at + 1, FIND_TOKEN, 40);
    return n >= 34 && n <= 36 && find_hit(f, at + 1, at + 1 + n, "secret");
}

/* At the colon of `curl -u name:x`. Other programs take a group or a path there: where curl is not
 * in sight, it must look like a password. */
static bool password_of_user(struct find *f, size_t at)
{
    const char *p = f->text.p;
    size_t first = at > FIND_BACK ? at - FIND_BACK : 0, i = at;
    struct slice before, value;

    while (i > first && p[i - 1] > ' ' && !find_among(p[i - 1], "\"':=")) {
        i--;
    }
    if (i == at || i < first + 3) {
        return false;
    }
    i -= find_among(p[i - 1], "\"'");
    if (!find_among(p[i - 2], "ur") || !find_among(p[i - 1], " =")) {
        return false;
    }
    before = slice_of(p + first, i - 1 - first);
    if (!slice_ends(before, SLICE(" -u")) && !slice_ends(before, SLICE("--user"))) {
        return false;
    }
    for (i = at + 1; i - at < SECRET_MAX && find_peek(f, i) > ' ' && !find_among(p[i], "\"'`\\");) {
        i++;
    }
    while (find_among(p[i - 1], ",;.)")) {
        i--;
    }
    value = slice_of(p + at + 1, i - at - 1);
    if (slice_search(before, SLICE("curl ")) == before.n) {
        return password_is_one(value, false) && !password_is_code(value) &&
               slice_find(value, '/') == value.n && find_hit(f, at + 1, i, "secret");
    }
    return value.n > 0 && !find_among(value.p[0], "$<{[%*") &&
           !slice_ieq(value, SLICE("password")) && !slice_ieq(value, SLICE("pass")) &&
           find_hit(f, at + 1, i, "secret");
}

/* At the first '>' of "<password>x</password>". */
static bool secret_tagged(struct find *f, size_t at)
{
    size_t i = at + 1;

    if (!find_follows(f, at, FIND_UPPER | FIND_LOWER) || password_name(f, at) == NAME_OTHER) {
        return false;
    }
    while (i - at < SECRET_MAX && find_peek(f, i) > ' ' && !find_among(f->text.p[i], "<>")) {
        i++;
    }
    return find_text(f, i, "</") &&
           password_is_one(slice_of(f->text.p + at + 1, i - at - 1), true) &&
           find_hit(f, at + 1, i, "secret");
}

/* At the sign of `password: x` or `"token" = "x"`: the name stays. */
static bool secret_assigned(struct find *f, size_t at)
{
    enum password_name name;
    size_t i;

    if (find_text(f, at, "://")) {
        return password_in_url(f, at + 3) || secret_webhook(f, at + 3);
    }
    if (f->text.p[at] == ':' && find_peek(f, at + 1) > ' ' &&
        (secret_telegram(f, at) || password_of_user(f, at))) {
        return true;
    }
    name = password_name(f, at);
    if (name == NAME_OTHER || find_text(f, at, "::")) {
        return false;
    }
    i = password_gap(f, at + 1 + (find_text(f, at, ":= ") || find_text(f, at, "=> ")));
    if (name == NAME_HEADER) { /* "Bearer x" */
        size_t n = find_run(f, i, FIND_UPPER | FIND_LOWER, 8);
        i += find_peek(f, i + n) == ' ' ? n + 1 : 0;
    }
    return !(name == NAME_PWD && find_peek(f, i) == '/') && password_value(f, i);
}

/* "My password is x" */
static bool secret_said(struct find *f, size_t at)
{
    size_t i = at + strlen("password is");

    if (!find_text(f, at, f->text.p[at] == 'P' ? "Password is" : "password is")) {
        return false;
    }
    i += find_peek(f, i) == ':';
    return find_peek(f, i) == ' ' && password_value(f, password_gap(f, i));
}

/* The first two letters of all that is looked for here, in capitals or not. */
static bool secret_may_begin(struct find *f, size_t at)
{
    static const char second[26][6] = {
        ['a' - 'a'] = "gkis", ['d' - 'a'] = "co", ['e' - 'a'] = "y",   ['g' - 'a'] = "hilos",
        ['h' - 'a'] = "fv",   ['l' - 'a'] = "i",  ['n' - 'a'] = "p",   ['p' - 'a'] = "apy",
        ['q' - 'a'] = "k",    ['r' - 'a'] = "k",  ['s' - 'a'] = "kgh", ['w' - 'a'] = "h",
        ['x' - 'a'] = "ao",   ['y' - 'a'] = "a"};
    unsigned first = (unsigned char)(f->text.p[at] | 0x20) - 'a';
    const char *s = first < 26 ? second[first] : "";
    int next;

    if (s[0] == 0) {
        return false;
    }
    next = find_peek(f, at + 1) | 0x20;
    return next == s[0] || next == s[1] || next == s[2] || next == s[3] || next == s[4];
}

bool find_secret(struct find *f, size_t at)
{
    char c = f->text.p[at];

    if (c == ':' || c == '=') {
        return secret_assigned(f, at);
    }
    if (c == '>') {
        return secret_tagged(f, at);
    }
    if (c == '-') {
        return (at == 0 || f->text.p[at - 1] != '-') && secret_pem(f, at);
    }
    if (!secret_may_begin(f, at) || !find_begins(f, at)) {
        return false;
    }
    return (c == 'e' && secret_jwt(f, at)) || secret_form(f, at) || secret_said(f, at);
}
