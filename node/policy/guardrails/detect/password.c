#include "node/policy/guardrails/detect/password.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "base/crypto.h"

#define TEAMS_HOOK    ".webhook.office.com/webhookb2/"
#define PASSWORD_NEAR 32 /* The most bytes of a name, or of the space after it. */

/* --- names --- */

enum password_name {
    NAME_OTHER,
    NAME_SECRET,
    NAME_PWD,
    NAME_HEADER,
    NAME_KEY, /* Many keys are no secrets, so the value must look random. */
    NAME_AUTH /* The value is "user:password" in base64, or looks random. */
};

/* Rules out most names by the last three letters of those below. */
static inline bool password_may_end_in(const char *p)
{
    static const char ends[][4] = {"ken", "ord", "swd", "ase", "ass", "ret",
                                   "key", "pwd", "ion", "ort", "ata", "uth"};
    const uint32_t end = (uint32_t)(p[0] | p[1] << 8 | p[2] << 16);
    bool is = false;

#pragma GCC unroll 16
    for (size_t i = 0; i < ARRAY_LEN(ends); i++) {
        is |= end == (uint32_t)(ends[i][0] | ends[i][1] << 8 | ends[i][2] << 16);
    }
    return is;
}

/* Classifies the name before @at by its suffix, in any style: DB_PASSWORD, "clientSecret", API
 * key. */
static enum password_name password_name(const struct detector *f, size_t at)
{
    static const struct {
        const char *end;
        size_t n;
        enum password_name kind;
    } names[] = {
#define NAME(end, kind) {end, sizeof(end) - 1, NAME_##kind}
        NAME("pagetoken", OTHER),      NAME("nexttoken", OTHER),     NAME("nuationtoken", OTHER),
        NAME("token", SECRET),         NAME("password", SECRET),     NAME("passwd", SECRET),
        NAME("passphrase", SECRET),    NAME("dbpass", SECRET),       NAME("secret", SECRET),
        NAME("apikey", SECRET),        NAME("secretkey", SECRET),    NAME("accesskey", SECRET),
        NAME("privatekey", SECRET),    NAME("accountkey", SECRET),   NAME("pwd", PWD),
        NAME("authorization", HEADER), NAME("passwort", SECRET),     NAME("smtppass", SECRET),
        NAME("mailpass", SECRET),      NAME("redispass", SECRET),    NAME("adminpass", SECRET),
        NAME("encryptionkey", SECRET), NAME("signingkey", SECRET),   NAME("masterkey", SECRET),
        NAME("secretkeybase", SECRET), NAME("scriptionkey", SECRET), NAME("publickey", OTHER),
        NAME("pubkey", OTHER),         NAME("cachekey", OTHER),      NAME("potencykey", OTHER),
        NAME("hostkey", OTHER),        NAME("socketkey", OTHER),     NAME("key", KEY),
        NAME("keydata", KEY),          NAME("auth", AUTH),           NAME("gitlabsession", KEY),
#undef NAME
    };
    char name[sizeof "authorization" - 1] = {0};
    size_t n = 0;

    for (size_t i = 1; i <= at && i <= PASSWORD_NEAR && n < sizeof name; i++) {
        unsigned char c = (unsigned char)f->text.p[at - i];
        if ((detect_class[c] & (DETECT_UPPER | DETECT_LOWER)) != 0) {
            name[sizeof name - ++n] = (char)(c | 0x20);
            if (n == 3 && !password_may_end_in(name + sizeof name - 3)) {
                return NAME_OTHER;
            }
        } else if (n == 0 ? !detect_one_of(c, " \t\"'\\*`]") : !detect_one_of(c, "_- ")) {
            break;
        }
    }
    if (n < 3) {
        return NAME_OTHER;
    }
#pragma GCC unroll 64 /* Each entry becomes a comparison with a constant. */
    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *end = name + sizeof name - names[i].n;
        if (*end == *names[i].end && memcmp(end, names[i].end, names[i].n) == 0) {
            return names[i].kind;
        }
    }
    return NAME_OTHER;
}

static inline bool password_follows(const struct detector *f, size_t at, struct slice text)
{
    return at >= text.n && memcmp(f->text.p + at - text.n, text.p, text.n) == 0;
}

/* A name that is only "key" belongs to a map, unlike STRIPE_KEY and client-key-data. */
static bool password_names_a_key(const struct detector *f, size_t at)
{
    size_t first = at > PASSWORD_NEAR ? at - PASSWORD_NEAR : 0;

    while (at > first && !detect_follows(f, at, DETECT_ALNUM)) {
        at--;
    }
    while (at > first && detect_follows(f, at, DETECT_ALNUM)) {
        at--;
    }
    return detect_follows(f, at, DETECT_UNDERSCORE | DETECT_DASH);
}

/* --- values --- */

/* Recognizes the constant 0xc0406618 and names such as `ed25519.PrivateKey` and `ArrowToken$1`. */
static bool password_is_expression(struct slice s)
{
    size_t sign = s.n > 0 && s.p[0] == '-';

    if (s.n <= sign + 10 && slice_starts(slice_of(s.p + sign, s.n - sign), SLICE("0x"))) {
        return true;
    }
    s.n = slice_find(s, '$');
    return slice_ends(s, SLICE("Token")) || slice_ends(s, SLICE("Key")) ||
           slice_ends(s, SLICE("Secret")) || slice_eq(s, SLICE("Uint8Array"));
}

/* Recognizes identifiers with one short number, such as `oauth2.access_token` or
 * `sha256-hashed`. */
static bool password_is_code(struct slice s)
{
    size_t digits = 0;
    bool joined = false;

    if (password_is_expression(s)) {
        return true;
    }
    for (size_t i = 0; i < s.n; i++) {
        unsigned char c = (unsigned char)s.p[i];
        if (isdigit(c)) {
            digits++;
        } else if (detect_one_of(c, "._-")) {
            joined = joined || (i > 0 && isdigit((unsigned char)s.p[i - 1]));
        } else if (!islower(c)) {
            return false;
        }
    }
    return joined && digits <= 3;
}

/* Returns whether @s looks like a password, and not like a variable, call or word. In a @literal,
 * parentheses do not indicate a call. */
static bool password_is_plausible(struct slice s, bool literal)
{
    bool letter = false, other = false;

    if (s.n < 8 || detect_one_of(s.p[0], "$<{(%[*") || slice_starts(s, SLICE("https://")) ||
        slice_starts(s, SLICE("http://"))) {
        return false;
    }
    for (size_t i = 0; i < s.n; i++) {
        unsigned char c = (unsigned char)s.p[i];
        if (detect_one_of(c, "{}<>[]") || (!literal && detect_one_of(c, "()"))) {
            return false;
        }
        letter = letter || isalpha(c);
        other = other || isdigit(c) || detect_one_of(c, "!@#$%^&*+");
    }
    return letter && other;
}

/* Words change between digits, capital and small letters far less often than random text does. */
static bool password_is_random(struct slice s)
{
    size_t changes = 0, digits = 0;

    for (size_t i = 1; i < s.n; i++) {
        unsigned was = detect_class[(unsigned char)s.p[i - 1]] & DETECT_ALNUM;
        unsigned is = detect_class[(unsigned char)s.p[i]] & DETECT_ALNUM;
        if (is == 0 && !detect_one_of(s.p[i], "-_+/=.~")) {
            return false;
        }
        changes += was != 0 && is != 0 && is != was && !(was == DETECT_UPPER && is == DETECT_LOWER);
        digits += is == DETECT_DIGIT;
    }
    return s.n >= 16 && digits > 0 && changes >= 4 + s.n / 10;
}

/* Recognizes "user:password" in base64, as HTTP's Basic scheme, Docker and npm store it. */
static bool password_is_basic(struct slice s)
{
    struct buf plain;
    bool is;

    buf_init(&plain, DETECT_SECRET_MAX);
    is = s.n >= 8 && base64_decode(s, &plain) == 0 && slice_find(buf_slice(&plain), ':') < plain.n;
    for (size_t i = 0; is && i < plain.n; i++) {
        is = isprint((unsigned char)plain.p[i]) || isspace((unsigned char)plain.p[i]);
    }
    buf_deinit(&plain);
    return is;
}

/* Recognizes what manuals and scripts write in place of a password. */
static bool password_is_stand_in(struct slice s)
{
    return s.n == 0 || detect_one_of(s.p[0], "$<{[%*-") || slice_ieq(s, SLICE("password")) ||
           slice_ieq(s, SLICE("pass"));
}

/* Returns the word of a command at @at, without the punctuation of a sentence after it. */
static struct slice password_read(struct detector *f, size_t at, size_t max)
{
    size_t i = at;

    while (i - at < max && detect_peek(f, i) > ' ' && !detect_one_of(f->text.p[i], "\"'`\\")) {
        i++;
    }
    while (i > at && detect_one_of(f->text.p[i - 1], ",;.)")) {
        i--;
    }
    return slice_of(f->text.p + at, i - at);
}

static struct slice password_word(struct detector *f, size_t at)
{
    return password_read(f, at, DETECT_SECRET_HEAD);
}

/* Matches the whole word that starts with @value. */
static bool password_match(struct detector *f, struct slice value)
{
    size_t from = (size_t)(value.p - f->text.p);

    return detect_match(f, from, from + password_read(f, from, DETECT_SECRET_MAX).n, "secret");
}

/* Skips spaces, Markdown bold markers and an opening quote. */
static size_t password_gap(struct detector *f, size_t i)
{
    i += detect_literal(f, i, "** ") ? 3 : 0;
    for (size_t end = i + PASSWORD_NEAR; i < end && detect_one_of(detect_peek(f, i), " \t");) {
        i++;
    }
    return i + (detect_literal(f, i, "\\\"") ? 2 : detect_one_of(detect_peek(f, i), "\"'`"));
}

static bool password_value(struct detector *f, size_t at, enum password_name name)
{
    bool quoted = detect_one_of(f->text.p[at - 1], "\"'");
    struct slice value = password_word(f, at);
    size_t end = at + value.n;
    bool literal;

    /* In `"PWD="+cmd.Dir` the quote ends a string. */
    if (quoted && value.n > 0 && value.p[0] == '+' && slice_find(value, '.') < value.n) {
        return false;
    }
    if (name == NAME_KEY) {
        return password_is_random(value) && password_match(f, value);
    }
    if ((name == NAME_AUTH || name == NAME_HEADER) && password_is_basic(value)) {
        return password_match(f, value);
    }
    if (name == NAME_AUTH) {
        return password_is_random(value) && password_match(f, value);
    }
    while (detect_one_of(detect_peek(f, end), ",;.)")) {
        end++;
    }
    literal = quoted && detect_is(f, at, DETECT_ALNUM) && f->text.p[end - 1] != ')' &&
              detect_peek(f, end) == f->text.p[at - 1];
    return password_is_plausible(value, literal) && (quoted || !password_is_code(value)) &&
           password_match(f, value);
}

/* --- URLs --- */

/* Matches the password in "://user:password@host". @at is the start of the user name. */
static bool password_in_url(struct detector *f, size_t at)
{
    size_t from = at + detect_run(f, at, DETECT_TOKEN | DETECT_LOCAL, DETECT_LOCAL_MAX), i;

    if (detect_peek(f, from++) != ':') {
        return false;
    }
    for (i = from; detect_peek(f, i) != '@'; i++) {
        if (detect_peek(f, i) <= ' ' || detect_one_of(detect_peek(f, i), "/?\"',<{[")) {
            return false;
        }
    }
    return i - from > 4 && !detect_one_of(f->text.p[from], "$*") &&
           !slice_ieq(slice_of(f->text.p + from, i - from), SLICE("password")) &&
           detect_match(f, from, i, "secret");
}

/* Matches the path of a chat webhook URL, which is all that is needed to post. @at is the host. */
static bool password_in_webhook(struct detector *f, size_t at)
{
    static const char *const hooks[] = {"hooks.slack.com/services/", "hooks.slack.com/workflows/",
                                        "hooks.slack.com/triggers/", "discord.com/api/webhooks/"};
    size_t tenant = at + detect_run(f, at, DETECT_ALNUM | DETECT_DASH, DETECT_LOCAL_MAX);

    if (detect_literal(f, tenant, TEAMS_HOOK)) {
        struct slice path = password_word(f, tenant + strlen(TEAMS_HOOK));
        return path.n >= 100 && password_match(f, path);
    }
    for (size_t k = 0; k < ARRAY_LEN(hooks); k++) {
        size_t from, i, n = 0;
        if (detect_peek(f, at) != hooks[k][0] || !detect_literal(f, at, hooks[k])) {
            continue;
        }
        from = i = at + strlen(hooks[k]);
        for (int part = 0; part < 4 && n < 24 && f->text.p[i - 1] == '/'; part++) {
            n = detect_run_long(f, i, DETECT_TOKEN, DETECT_SECRET_MAX);
            i += n + (n < 24 && detect_peek(f, i + n) == '/');
        }
        return n >= 24 && !slice_ends(slice_of(f->text.p, i), SLICE("XXXXXXXX")) &&
               detect_match(f, from, i, "secret");
    }
    return false;
}

/* --- after an operator --- */

/* Matches a Telegram token, "123456789:AA...", from the colon. The bot's id is not redacted. */
static bool password_of_telegram(struct detector *f, size_t at)
{
    size_t n;

    if (at < 6 || !detect_follows(f, at, DETECT_DIGIT) || !detect_literal(f, at, ":AA")) {
        return false;
    }
    n = detect_run_long(f, at + 1, DETECT_TOKEN, 40);
    return n >= 34 && n <= 36 && detect_match(f, at + 1, at + 1 + n, "secret");
}

/* Matches the password in `curl -u name:x`, from the colon. Other programs take a group or path
 * there, so without "curl" nearby the value must look like a password. */
static bool password_in_user_flag(struct detector *f, size_t at)
{
    const char *p = f->text.p;
    size_t first = at > PASSWORD_NEAR ? at - PASSWORD_NEAR : 0, i = at;
    struct slice before, value;

    while (i > first && p[i - 1] > ' ' && !detect_one_of(p[i - 1], "\"':=")) {
        i--;
    }
    if (i == at || i < first + 3) {
        return false;
    }
    i -= detect_one_of(p[i - 1], "\"'");
    if (!detect_one_of(p[i - 2], "ur") || !detect_one_of(p[i - 1], " =")) {
        return false;
    }
    before = slice_of(p + first, i - 1 - first);
    if (!slice_ends(before, SLICE(" -u")) && !slice_ends(before, SLICE("--user"))) {
        return false;
    }
    value = password_word(f, at + 1);
    if (slice_search(before, SLICE("curl ")) == before.n) {
        return password_is_plausible(value, false) && !password_is_code(value) &&
               slice_find(value, '/') == value.n && password_match(f, value);
    }
    return !password_is_stand_in(value) && password_match(f, value);
}

/* Matches the value in "<password>x</password>", from the first '>'. */
static bool password_in_tag(struct detector *f, size_t at)
{
    size_t i = at + 1;
    enum password_name name =
        detect_follows(f, at, DETECT_UPPER | DETECT_LOWER) ? password_name(f, at) : NAME_OTHER;

    if (name == NAME_OTHER || name >= NAME_KEY) {
        return false;
    }
    while (i - at < DETECT_SECRET_MAX && detect_peek(f, i) > ' ' &&
           !detect_one_of(f->text.p[i], "<>")) {
        i++;
    }
    return detect_literal(f, i, "</") &&
           password_is_plausible(slice_of(f->text.p + at + 1, i - at - 1), true) &&
           detect_match(f, at + 1, i, "secret");
}

/* Matches the value in `password: x` or `"token" = "x"`, from the operator. */
static bool password_assigned(struct detector *f, size_t at)
{
    enum password_name name;
    size_t i;

    if (detect_literal(f, at, "://")) {
        return password_in_url(f, at + 3) || password_in_webhook(f, at + 3);
    }
    if (f->text.p[at] == ':' && detect_peek(f, at + 1) > ' ' &&
        (password_of_telegram(f, at) || password_in_user_flag(f, at))) {
        return true;
    }
    /* In <add key="Password" value="x"/>, the previous attribute is the name. */
    name =
        password_name(f, at - (password_follows(f, at, SLICE("\" value")) ? strlen(" value") : 0));
    if (name == NAME_OTHER || detect_literal(f, at, "::") ||
        (name == NAME_KEY && !password_names_a_key(f, at))) {
        return false;
    }
    i = password_gap(f, at + 1 + (detect_literal(f, at, ":= ") || detect_literal(f, at, "=> ")));
    if (name == NAME_HEADER) { /* Skip the scheme in "Bearer x". */
        size_t n = detect_run(f, i, DETECT_UPPER | DETECT_LOWER, 8);
        i += detect_peek(f, i + n) == ' ' ? n + 1 : 0;
    }
    return !(name == NAME_PWD && detect_peek(f, i) == '/') && password_value(f, i, name);
}

bool password_after_operator(struct detector *f, size_t at)
{
    return f->text.p[at] == '>' ? password_in_tag(f, at) : password_assigned(f, at);
}

/* --- after a word --- */

/* Returns the word that ends before the whitespace at *@at, and moves *@at to its start. */
static struct slice password_previous_word(const struct detector *f, size_t first, size_t *at)
{
    const char *p = f->text.p;
    size_t end = *at;

    while (end > first && ((unsigned char)p[end - 1] <= ' ' || detect_escape(f, end - 1))) {
        end -= (unsigned char)p[end - 1] <= ' ' || end == first + 1 ? 1 : 2;
    }
    for (*at = end; *at > first && (unsigned char)p[*at - 1] > ' ' && !detect_escape(f, *at - 1);) {
        (*at)--;
    }
    return slice_of(p + *at, end - *at);
}

/* Recognizes "machine HOST login USER" or "default login USER" before @at, as in a .netrc file. */
static bool password_is_in_netrc(const struct detector *f, size_t at)
{
    size_t first = at >= DETECT_LOOKBEHIND ? at - DETECT_LOOKBEHIND + 1 : 0;
    struct slice user = password_previous_word(f, first, &at), host;

    if (!slice_eq(password_previous_word(f, first, &at), SLICE("login"))) {
        return false;
    }
    host = password_previous_word(f, first, &at);
    return (slice_eq(host, SLICE("default")) && (at == 0 || f->text.p[at - 1] == '\n')) ||
           (!slice_eq(host, user) && /* Equal ones are the types of a struct's members. */
            slice_ends(password_previous_word(f, first, &at), SLICE("machine")));
}

bool password_after_word(struct detector *f, size_t at)
{
    size_t i = at + strlen("password");
    struct slice value;

    if (!detect_literal(f, at + 1, "assword")) {
        return false;
    }
    if (detect_literal(f, i, " is")) {
        size_t gap = i + strlen(" is") + (detect_peek(f, i + strlen(" is")) == ':');
        if (detect_peek(f, gap) == ' ') {
            return password_value(f, password_gap(f, gap), NAME_SECRET);
        }
    }
    if (!detect_one_of(detect_peek(f, i), " \t") || !password_is_in_netrc(f, at)) {
        return false;
    }
    value = password_word(f, password_gap(f, i));
    return !password_is_stand_in(value) && password_match(f, value);
}

/* --- options of commands --- */

/* Returns whether @program occurs in the command before @at. */
static bool password_is_option_of(const struct detector *f, size_t at, const char *program)
{
    size_t first = at > DETECT_LOOKBEHIND ? at - DETECT_LOOKBEHIND : 0, i = at;
    struct slice command;

    while (i > first && !detect_one_of(f->text.p[i - 1], "\n|;&")) {
        i--;
    }
    command = slice_of(f->text.p + i, at - i);
    return slice_search(command, slice_str(program)) < command.n;
}

/* Most programs take a port or a path after -p, so only the known ones count. MySQL's password is
 * attached; after a space comes the name of the database. */
static bool password_in_short_option(struct detector *f, size_t at)
{
    bool attached = detect_peek(f, at + 2) != ' ';
    struct slice value;

    if (attached
            ? !password_is_option_of(f, at, "mysql") && !password_is_option_of(f, at, "mariadb")
            : !password_follows(f, at, SLICE("sshpass ")) &&
                  !password_is_option_of(f, at, "docker login ")) {
        return false;
    }
    value = password_word(f, password_gap(f, at + 2));
    return value.n >= 3 && !password_is_stand_in(value) && password_match(f, value);
}

bool password_in_option(struct detector *f, size_t at)
{
    size_t end = at + 2;
    struct slice value;

    if (at > 0 && f->text.p[at - 1] != ' ' && !detect_one_of(f->text.p[at - 1], "\t\n`")) {
        return false;
    }
    if (detect_peek(f, at + 1) != '-') {
        return detect_peek(f, at + 1) == 'p' && password_in_short_option(f, at);
    }
    end += detect_run(f, end, DETECT_TOKEN, PASSWORD_NEAR);
    if (end < at + 5 || detect_peek(f, end) != ' ' || password_name(f, end) != NAME_SECRET) {
        return false;
    }
    /* A short password is as secret as a long one, but a word here is probably documentation. */
    value = password_word(f, password_gap(f, end));
    return !password_is_stand_in(value) && !password_is_code(value) &&
           (password_is_plausible(value, false) ||
            (value.n >= 4 && detect_class[(unsigned char)value.p[value.n - 1]] == DETECT_DIGIT &&
             password_follows(f, end, SLICE("password")))) &&
           password_match(f, value);
}
