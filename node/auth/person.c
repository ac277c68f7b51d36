#include "node/auth/person.h"

#include "base/check.h"
#include "base/limits.h"
#include "node/auth/token_claims.h"

struct slice person_fold(struct slice name, struct arena *a)
{
    char *text = arena_alloc(a, name.n + 1);

    for (size_t i = 0; i < name.n; i++) {
        text[i] = name.p[i] >= 'A' && name.p[i] <= 'Z' ? (char)(name.p[i] - 'A' + 'a') : name.p[i];
    }
    return slice_of(text, name.n);
}

static bool person_is_address(struct slice name)
{
    return slice_find(name, '@') < name.n && name.n <= NAME_BYTES_MAX;
}

static struct slice person_at_issuer(struct slice name, const char *host, struct arena *a)
{
    struct slice all = slice_str(arena_printf(a, "%.*s@%s", SLICE_FMT(name), host));

    return name.n > 0 && all.n <= NAME_BYTES_MAX ? all : SLICE("");
}

static void person_read_names(yyjson_val *claims, const char *issuer_host, struct arena *a,
                              struct person_claims *ret)
{
    struct slice email = json_slice(yyjson_obj_get(claims, "email"));
    struct slice username = json_slice(yyjson_obj_get(claims, "preferred_username"));
    struct slice sub = json_slice(yyjson_obj_get(claims, "sub"));
    /* Some issuers send a string. */
    yyjson_val *flag = yyjson_obj_get(claims, "email_verified");
    bool is_unverified = yyjson_is_false(flag) || slice_ieq(json_slice(flag), SLICE("false"));
    bool has_address = person_is_address(email) && !is_unverified;
    int64_t issued_s;

    (void)token_claims_read_time(claims, "iat", &issued_s);
    *ret = (struct person_claims){
        .name = has_address ? arena_slice(a, email)
                            : person_at_issuer(username.n > 0 ? username : sub, issuer_host, a),
        .address = has_address ? person_fold(email, a) : SLICE(""),
        .subject = sub.n > 0 && sub.n <= NAME_BYTES_MAX ? arena_slice(a, sub) : SLICE(""),
        .subject_name = person_at_issuer(sub, issuer_host, a),
        .login = person_is_address(sub) && !is_unverified ? person_fold(sub, a) : SLICE(""),
        .verified = yyjson_is_true(flag) || slice_ieq(json_slice(flag), SLICE("true")),
        .is_bare = email.n == 0 && username.n == 0,
        .issued_ms = issued_s * 1000};
}

/* Two issuers that count their users have the same subjects for different people. */
static bool person_is_number(struct slice text)
{
    size_t n = 0;

    while (n < text.n && text.p[n] >= '0' && text.p[n] <= '9') {
        n++;
    }
    return n == text.n;
}

static void person_read_hints(yyjson_val *claims, enum person_trust trust, const char *login_host,
                              struct arena *a, struct person_claims *ret)
{
    static const char *const names[PERSON_HINTS - 1] = {"email", "preferred_username", "upn",
                                                        "unique_name"};
    const struct slice oid = json_slice(yyjson_obj_get(claims, "oid"));

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const struct slice hint = json_slice(yyjson_obj_get(claims, names[i]));
        if (hint.n > 0 && hint.n <= NAME_BYTES_MAX) {
            ret->hints[i] = arena_slice(a, hint);
        }
    }
    if (trust == PERSON_TRUSTED && !person_is_number(ret->subject)) {
        ret->hints[PERSON_HINTS - 1] = person_at_issuer(ret->subject, login_host, a);
    }
    if (oid.n > 0) {
        ret->account = person_at_issuer(oid, login_host, a);
        ret->has_tenant = ret->account.n > 0 && yyjson_obj_get(claims, "tid") != NULL;
    } else if (yyjson_obj_get(claims, "cid") != NULL) {
        ret->account = person_at_issuer(json_slice(yyjson_obj_get(claims, "uid")), login_host, a);
    }
}

void person_read_claims(yyjson_val *claims, enum person_trust trust, const char *issuer_host,
                        const char *login_host, struct arena *a, struct person_claims *ret)
{
    person_read_names(claims, issuer_host, a, ret);
    ret->account = SLICE("");
    for (size_t i = 0; i < PERSON_HINTS; i++) {
        ret->hints[i] = SLICE("");
    }
    ret->is_home = trust == PERSON_HOME;
    ret->is_apart = trust == PERSON_APART;
    if (ret->is_apart) {
        ret->name = ret->subject_name;
        ret->address = ret->login = SLICE("");
    } else {
        person_read_hints(claims, trust, login_host, a, ret);
    }
    if (!ret->is_home) {
        ret->subject = ret->subject_name;
    }
}
