#include "node/daemon/confine_paths.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <link.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/text/split.h"

/* The resolver's files, CA certificates, time zones, the limits of the machine and its cgroup, and
 * the tokens that Kubernetes mounts. Those that do not exist are skipped. */
static const char *const paths_read[] = {"/etc", "/usr",         "/proc",
                                         "/sys", "/dev/urandom", "/var/run/secrets"};
static const char *const paths_written[] = {"/dev/null", "/dev/shm"};
/* These are often links to a directory under /run or /var. */
static const char *const paths_linked[] = {
    "/etc/resolv.conf",       "/etc/hosts",
    "/etc/localtime",         "/etc/ssl/cert.pem",
    "/etc/ssl/ca-bundle.pem", "/etc/pki/tls/certs/ca-bundle.crt"};
static const char *const paths_file_variables[] = {
    "SSL_CERT_FILE",
    "OPENSSL_CONF",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AZURE_FEDERATED_TOKEN_FILE",
    "GOOGLE_APPLICATION_CREDENTIALS",
    "OPENAI_IDENTITY_TOKEN_FILE",
    "ANTHROPIC_IDENTITY_TOKEN_FILE",
};
static const char *const paths_directory_variables[] = {"SSL_CERT_DIR", "TZDIR"};
static const char *const paths_in_home[] = {".aws", ".config/gcloud"};

/* A rule for a file would be lost when that is rotated by a rename or by a new link, so the rule is
 * for its directory, and for that of its target. The root directory would allow everything. */
static void paths_allow_file(struct landlock *l, const char *file, enum landlock_access access)
{
    char names[2][PATH_MAX], resolved[PATH_MAX];

    (void)snprintf(names[0], PATH_MAX, "%s", file);
    for (int i = realpath(file, names[1]) != NULL ? 1 : 0; i >= 0; i--) {
        if (realpath(dirname(names[i]), resolved) != NULL && strcmp(resolved, "/") != 0) {
            (void)landlock_allow(l, resolved, access);
        }
    }
    (void)landlock_allow(l, file, access);
}

/* Also allows what the links in @path point to, such as a store on another disk. */
static int paths_allow_directory(struct landlock *l, const char *path, enum landlock_access access)
{
    DIR *d = opendir(path);
    const struct dirent *entry;
    char link[PATH_MAX];
    struct stat st;

    while (d != NULL && (entry = readdir(d)) != NULL) {
        (void)snprintf(link, sizeof link, "%s/%s", path, entry->d_name);
        if (lstat(link, &st) != 0 || !S_ISLNK(st.st_mode) || stat(link, &st) != 0) {
            continue;
        }
        if (access == LANDLOCK_READ && !S_ISDIR(st.st_mode)) {
            paths_allow_file(l, link, access);
        } else {
            (void)landlock_allow(l, link, access);
        }
    }
    if (d != NULL) {
        (void)closedir(d);
    }
    return landlock_allow(l, path, access);
}

static void paths_allow_settings(struct landlock *l, const struct config *c,
                                 const struct field_table *t)
{
    for (size_t i = 0; i < t->n; i++) {
        const struct field *f = &t->rows[i];
        const char *path = NULL;
        if (f->type == FIELD_OBJECT) {
            paths_allow_settings(l, c, f->table);
        } else if (f->type == FIELD_FILE || f->type == FIELD_FOLDER) {
            memcpy(&path, (const char *)c + f->at, sizeof path);
        }
        if (path != NULL && f->type == FIELD_FILE) {
            paths_allow_file(l, path, LANDLOCK_READ);
        } else if (path != NULL) {
            (void)paths_allow_directory(l, path, LANDLOCK_READ);
        }
    }
}

static void paths_allow_environment(struct landlock *l)
{
    const char *home = getenv("HOME");
    char path[PATH_MAX];

    for (size_t i = 0; i < ARRAY_LEN(paths_file_variables); i++) {
        const char *file = getenv(paths_file_variables[i]);
        if (file != NULL && file[0] != 0) {
            paths_allow_file(l, file, LANDLOCK_READ);
        }
    }
    for (size_t i = 0; i < ARRAY_LEN(paths_directory_variables); i++) {
        const char *list = getenv(paths_directory_variables[i]);
        for (struct slice rest = slice_str(list != NULL ? list : ""); rest.n > 0;) {
            const struct slice one = split_next(&rest, ':');
            (void)snprintf(path, sizeof path, "%.*s", SLICE_FMT(one));
            (void)paths_allow_directory(l, path, LANDLOCK_READ);
        }
    }
    for (size_t i = 0; home != NULL && i < ARRAY_LEN(paths_in_home); i++) {
        (void)snprintf(path, sizeof path, "%s/%s", home, paths_in_home[i]);
        (void)paths_allow_directory(l, path, LANDLOCK_READ);
    }
}

static void paths_allow_system(struct landlock *l)
{
    for (size_t i = 0; i < ARRAY_LEN(paths_read); i++) {
        (void)landlock_allow(l, paths_read[i], LANDLOCK_READ);
    }
    for (size_t i = 0; i < ARRAY_LEN(paths_written); i++) {
        (void)landlock_allow(l, paths_written[i], LANDLOCK_WRITE);
    }
    for (size_t i = 0; i < ARRAY_LEN(paths_linked); i++) {
        paths_allow_file(l, paths_linked[i], LANDLOCK_READ);
    }
    (void)paths_allow_directory(l, "/etc/ssl/certs", LANDLOCK_READ);
}

static int paths_allow_library(struct dl_phdr_info *library, size_t size, void *landlock)
{
    (void)size;
    if (strchr(library->dlpi_name, '/') != NULL) {
        paths_allow_file(landlock, library->dlpi_name, LANDLOCK_RUN);
    }
    return 0;
}

/* A gateway restarts by executing its program, which may have been upgraded meanwhile. */
static void paths_allow_restart(struct landlock *l)
{
    char program[PATH_MAX];

    if (realpath("/proc/self/exe", program) != NULL) {
        paths_allow_file(l, program, LANDLOCK_RUN);
    }
    (void)dl_iterate_phdr(paths_allow_library, l);
}

static int paths_allow_listed(struct landlock *l, const struct config_texts *paths,
                              enum landlock_access access, struct errmsg *err)
{
    for (size_t i = 0; i < paths->n; i++) {
        const int error = landlock_allow(l, paths->v[i], access);
        if (error != 0) {
            errmsg_set(err, "confinement.%s_paths: %s: %s",
                       access == LANDLOCK_READ ? "read" : "write", paths->v[i], strerror(error));
            return Q_EINVAL;
        }
    }
    return 0;
}

int confine_paths_allow(struct landlock *l, const struct config *c, const char *config_file,
                        struct errmsg *err)
{
    int error = mkdir(c->data_dir, 0700) == 0 || errno == EEXIST ? 0 : errno, rv;

    error = error != 0 ? error : paths_allow_directory(l, c->data_dir, LANDLOCK_WRITE);
    if (error != 0) {
        errmsg_set(err, "data directory %s: %s", c->data_dir, strerror(error));
        return Q_EIO;
    }
    paths_allow_system(l);
    paths_allow_environment(l);
    paths_allow_file(l, config_file, LANDLOCK_READ);
    paths_allow_settings(l, c, &node_table);
    if (c->role == CONFIG_ROLE_GATEWAY) {
        paths_allow_restart(l);
    }
    rv = paths_allow_listed(l, &c->confinement.read_paths, LANDLOCK_READ, err);
    return rv != 0 ? rv : paths_allow_listed(l, &c->confinement.write_paths, LANDLOCK_WRITE, err);
}
