/* The login of `quoratectl login`: a file with the gateway's URL and the tokens. Processes take
 * turns by a lock, because a refresh token works only once. These return exit codes. */
#ifndef CLIENT_LOGIN_LOGIN_H_
#define CLIENT_LOGIN_LOGIN_H_

#include "base/arena.h"
#include "client/cli.h"

struct login { /* What is absent is "". */
    const char *url, *cacert, *proxy;
    const char *user, *team;
    const char *access_token, *refresh_token;
    int64_t issued_ms, expires_ms;
};

/* Whether the file exists. */
bool login_exists(void);
/* Reads the login, and refreshes it if its access token is about to expire, or if @force. Fails if
 * --url names another gateway. The texts are in @a. */
int login_fresh(const struct cli *cli, bool force, struct arena *a, struct login *ret);

/* --- for the commands --- */

/* Waits for the lock, which is held until login_unlock(). That follows a failure too. */
int login_lock(struct arena *a, int *ret_fd);
void login_unlock(int fd);
/* Returns the first URL in @given, without "/" or "/v1" at its end. */
struct slice login_base_url(const char *given);
/* Returns false, without a message, unless there is a well-formed login. */
bool login_load(struct arena *a, struct login *ret);
int login_store(const struct login *l, struct arena *a);
int login_remove(struct arena *a);

struct login_reply {
    long status; /* 0 if there was no response. */
    yyjson_val *body;
    const char *error, *why; /* The OAuth error code or "", and a sentence. */
    yyjson_doc *doc;         /* The caller frees it. */
};
/* Posts a form to the gateway. @form has names and values in turn, and ends with NULL. */
struct login_reply login_post(const struct login *l, const char *path, const char *const *form,
                              struct arena *a);
/* Copies the tokens of a response into @l. Returns false if it has none. */
bool login_take_tokens(struct login *l, const struct login_reply *r, struct arena *a);
/* Returns a copy of the member @key, with "?" for control characters. */
const char *login_text(yyjson_val *object, const char *key, struct arena *a);

#endif /* CLIENT_LOGIN_LOGIN_H_ */
