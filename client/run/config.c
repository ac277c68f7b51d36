#include "client/run/config.h"

#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text/textfile.h"
#include "client/connect/settings.h"

const char *config_variable(const char *name, const char *otherwise)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != 0 ? value : otherwise;
}

const char *config_in_home(const char *path, struct arena *a)
{
    const char *home = config_variable("HOME", NULL);
    const struct passwd *user = home == NULL ? getpwuid(getuid()) : NULL;

    return arena_printf(a, "%s%s", home != NULL ? home : user != NULL ? user->pw_dir : "", path);
}

struct slice config_read(const char *file, struct arena *a)
{
    struct slice text = SLICE("");
    struct stat st;

    if (stat(file, &st) == 0 && S_ISREG(st.st_mode) && st.st_size <= SETTINGS_BYTES_MAX) {
        const size_t size = 2 * (size_t)st.st_size + 2; /* UTF-16 can grow. */
        (void)textfile_read(file, arena_alloc(a, size), size, &text);
    }
    return text;
}

yyjson_val *config_parse(struct slice text, struct arena *a)
{
    const yyjson_read_flag flags = YYJSON_READ_ALLOW_COMMENTS | YYJSON_READ_ALLOW_TRAILING_COMMAS |
                                   YYJSON_READ_ALLOW_INVALID_UNICODE;
    const size_t size = yyjson_read_max_memory_usage(text.n, flags);
    yyjson_val *root;
    yyjson_alc pool;

    if (text.n == 0 || !yyjson_alc_pool_init(&pool, arena_alloc(a, size), size)) {
        return NULL;
    }
    root = yyjson_doc_get_root(yyjson_read_opts(arena_strdup(a, text), text.n, flags, &pool, NULL));
    return yyjson_is_obj(root) ? root : NULL;
}

yyjson_val *config_member(yyjson_val *object, struct slice name)
{
    yyjson_val *key, *value, *last = NULL;
    size_t i, n;

    object = yyjson_is_obj(object) ? object : NULL;
    yyjson_obj_foreach(object, i, n, key, value)
    {
        last = slice_eq(json_slice(key), name) ? value : last;
    }
    return last;
}

yyjson_val *config_at(yyjson_val *root, const char *path)
{
    for (struct slice rest = slice_str(path); rest.n > 0;) {
        root = config_member(root, scan_word(&rest));
    }
    return root;
}

bool config_is_among(struct slice word, const char *words)
{
    for (struct slice rest = slice_str(words != NULL ? words : ""); rest.n > 0;) {
        if (slice_eq(scan_word(&rest), word)) {
            return true;
        }
    }
    return false;
}

const char *config_text(struct slice text, struct arena *a)
{
    return text.n > 0 ? arena_strdup(a, text) : NULL;
}

const char *config_flag(char *const *argv, const char *flags)
{
    const char *value = NULL;

    for (; *argv != NULL && strcmp(*argv, "--") != 0; argv++) {
        const size_t n = strcspn(*argv, "=");
        if (config_is_among(slice_of(*argv, n), flags)) {
            value = (*argv)[n] == '=' ? *argv + n + 1 : argv[1];
        }
    }
    return value;
}

const char *config_project(struct arena *a)
{
    char path[PATH_MAX];

    for (char *end = getcwd(path, sizeof path) != NULL ? path + strlen(path) : NULL; end != NULL;
         end = strrchr(path, '/')) {
        *end = 0;
        if (access(arena_printf(a, "%s/.git", path), F_OK) == 0) {
            return arena_strdup(a, slice_str(path));
        }
    }
    return ".";
}

bool config_create(const char *file, struct slice text, bool is_executable)
{
    const int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, is_executable ? 0700 : 0600);
    const bool is_written = fd >= 0 && write(fd, text.p, text.n) == (ssize_t)text.n;

    return fd >= 0 && close(fd) == 0 && is_written;
}
