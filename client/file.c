#include "client/file.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "base/jsonw.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/yaml.h"
#include "client/suggest.h"

#define FILE_MISTAKES_MAX 50 /* Finding the line of each reads the whole file again. */
#define FILE_DEPTH_MAX    16 /* Of directories; it also ends a loop of symbolic links. */

struct file_reader {
    struct file *f;
    const struct file_source *source;
    unsigned doc, line; /* Of the document. */
};

/* Of the value at @member of @r, or of the resource. Reads the whole text: only for messages. */
static unsigned file_line(const struct file_resource *r, const char *member)
{
    char at[ERRMSG_BYTES_MAX + 64];
    unsigned line;

    (void)snprintf(at, sizeof at, "%s%s", r->path, member);
    line = yaml_line_of(r->source->text, r->doc, at);
    if (line == 0 && r->path[0] != 0) { /* The member may come from an anchor. */
        (void)snprintf(at, sizeof at, "%.*s", (int)strlen(r->path) - 1, r->path);
        line = yaml_line_of(r->source->text, r->doc, at);
    }
    return line ? line : r->line;
}

/* Prints "FILE:LINE: sentence", of the value at @member of the resource or of its first line. */
static int file_mistake(struct file_reader *r, const char *path, const char *member,
                        const char *what)
{
    const struct file_resource here = {
        .source = r->source, .path = path, .doc = r->doc, .line = r->line};

    if (r->f->n_mistakes++ < FILE_MISTAKES_MAX) {
        (void)cli_fail(CLI_REFUSED, "%s:%u: %s", r->source->name, file_line(&here, member), what);
    }
    return Q_EINVAL;
}

/* --- one resource --- */

static bool file_is_member(struct slice key)
{
    return slice_eq(key, SLICE("kind")) || slice_eq(key, SLICE("name")) ||
           slice_eq(key, SLICE("spec")) || slice_eq(key, SLICE("revision"));
}

/* People who know kubectl write these. */
static const char *file_way_out(struct slice key)
{
    if (slice_eq(key, SLICE("apiVersion"))) {
        return "remove it";
    }
    return slice_eq(key, SLICE("metadata")) ? "use name: NAME at the top level"
                                            : "put the resource's fields under spec:";
}

static int file_check_members(struct file_reader *r, const char *path, yyjson_val *val)
{
    yyjson_val *key, *item;
    size_t i, n;
    char what[256];

    yyjson_obj_foreach(val, i, n, key, item)
    {
        struct slice name = json_slice(key);
        (void)item;
        if (!file_is_member(name)) {
            (void)snprintf(what, sizeof what,
                           "unknown field '%.*s'; the top-level fields are kind, name and spec: %s",
                           name.n < 100 ? (int)name.n : 100, name.p, file_way_out(name));
            return file_mistake(r, path, name.p, what);
        }
    }
    return 0;
}

static int file_check_kind(struct file_reader *r, const char *path, yyjson_val *val)
{
    struct slice text = field_text(val);
    char what[384];
    enum kind kind;

    if (yyjson_is_str(val) && kind_parse(text, &kind) == 0) {
        return 0;
    }
    if (val == NULL) {
        (void)snprintf(what, sizeof what, "kind is missing; use one of: %s", kind_names());
    } else {
        struct suggest s = {.typed = text};
        suggest_offer_kinds(&s);
        (void)snprintf(what, sizeof what, "kind: unknown kind '%.*s'.%s Valid kinds: %s",
                       text.n < 60 ? (int)text.n : 60, text.p, suggest_sentence(&s), kind_names());
    }
    return file_mistake(r, path, "kind", what);
}

static int file_check_name(struct file_reader *r, const char *path, yyjson_val *val)
{
    struct slice text = yyjson_is_bool(val) ? (yyjson_is_true(val) ? SLICE("true") : SLICE("false"))
                                            : field_text(val);
    char what[256];

    if (yyjson_is_str(val) && text.n > 0) {
        return 0;
    }
    if (text.n > 0) {
        (void)snprintf(
            what, sizeof what, "name: expected a string, not a %s: write \"%.*s\", in quotes",
            yyjson_is_raw(val) ? "number" : "boolean", text.n < 60 ? (int)text.n : 60, text.p);
        return file_mistake(r, path, "name", what);
    }
    return file_mistake(r, path, "name",
                        yyjson_is_ctn(val) ? "name: expected a string, not a list or an object"
                                           : "name is missing");
}

static enum kind file_kind(yyjson_val *val)
{
    enum kind kind = KIND_N_;

    (void)kind_parse(field_text(yyjson_obj_get(val, "kind")), &kind);
    return kind;
}

static struct slice file_key(struct arena *a, enum kind kind, struct slice name)
{
    char *key = arena_alloc(a, name.n + 1);

    key[0] = (char)kind;
    memcpy(key + 1, name.p, name.n);
    return slice_of(key, name.n + 1);
}

bool file_has(struct file *f, enum kind kind, struct slice name)
{
    return strmap_get(&f->names, file_key(&f->arena, kind, name)) != NULL;
}

static int file_check_twice(struct file_reader *r, const char *path, yyjson_val *val)
{
    struct file *f = r->f;
    const struct slice key =
        file_key(&f->arena, file_kind(val), json_slice(yyjson_obj_get(val, "name")));
    const yyjson_val *first = strmap_get(&f->names, key);
    const struct file_resource *other = f->resources;

    if (first == NULL) {
        (void)strmap_put(&f->names, key, val);
        return 0;
    }
    while (other->val != first) {
        other++;
    }
    return file_mistake(
        r, path, "name",
        arena_printf(&f->arena, "duplicate resource: it is already defined on line %u%s%s",
                     file_line(other, "kind"), other->source != r->source ? " of " : "",
                     other->source != r->source ? other->source->name : ""));
}

static int file_take(struct file_reader *r, const char *path, yyjson_val *val)
{
    struct file *f = r->f;
    yyjson_val *spec = yyjson_obj_get(val, "spec");
    int rv;

    if (!yyjson_is_obj(val)) {
        return file_mistake(r, path, "", "a resource must be an object with kind, name and spec");
    }
    rv = file_check_members(r, path, val);
    rv = rv ? rv : file_check_kind(r, path, yyjson_obj_get(val, "kind"));
    rv = rv ? rv : file_check_name(r, path, yyjson_obj_get(val, "name"));
    if (rv) {
        return rv;
    }
    if (spec != NULL && !yyjson_is_null(spec) && !yyjson_is_obj(spec)) {
        return file_mistake(r, path, "spec", "spec: expected an object, with one field per line");
    }
    rv = file_check_twice(r, path, val);
    if (rv) {
        return rv;
    }
    if (f->n == f->alloc) {
        f->alloc = f->alloc > 0 ? 2 * f->alloc : 64;
        f->resources = mem_realloc(f->resources, f->alloc * sizeof *f->resources);
    }
    f->resources[f->n] = (struct file_resource){val, r->source, path, r->doc, r->line, f->n};
    f->n++;
    return 0;
}

/* --- all of them --- */

/* A list of resources, as `get KIND -o json` prints it; the admin API has it below "items". */
static void file_take_list(struct file_reader *r, const char *before, yyjson_val *list)
{
    yyjson_val *item;
    size_t i, n;

    yyjson_arr_foreach(list, i, n, item)
    {
        if (r->f->n_mistakes <= FILE_MISTAKES_MAX) {
            (void)file_take(r, arena_printf(&r->f->arena, "%s%zu.", before, i), item);
        }
    }
}

/* yaml_doc_cb */
static int file_on_doc(void *arg, struct slice json, unsigned line, struct errmsg *err)
{
    struct file_reader *r = arg;
    struct file *f = r->f;
    yyjson_val *root, *items;
    yyjson_doc *doc;

    f->json_bytes += json.n;
    if (f->json_bytes > 2 * (size_t)YAML_FILE_BYTES_MAX + YAML_COPIED_BYTES_MAX) {
        errmsg_set(err, "the files are too large once their aliases are expanded");
        return Q_ETOOBIG;
    }
    if (json_parse_raw_numbers(json, &doc, err) != 0) {
        errmsg_wrap(err, "%s:%u", r->source->name, line);
        return Q_EINVAL;
    }
    if (f->n_docs == f->docs_alloc) {
        f->docs_alloc = f->docs_alloc > 0 ? 2 * f->docs_alloc : 64;
        f->docs = mem_realloc(f->docs, f->docs_alloc * sizeof *f->docs);
    }
    f->docs[f->n_docs] = doc;
    r->line = line;
    root = yyjson_doc_get_root(doc);
    items = yyjson_obj_get(root, "items");
    if (yyjson_is_arr(root) || yyjson_is_arr(items)) {
        file_take_list(r, items != NULL ? "items." : "", items != NULL ? items : root);
    } else if (f->n_mistakes <= FILE_MISTAKES_MAX) {
        (void)file_take(r, "", root);
    }
    f->n_docs++;
    r->doc++;
    return 0;
}

/* "line 3, column 5: x" of base/yaml becomes "FILE:3: column 5: x". */
static void file_name_line(const char *file, struct errmsg *err)
{
    struct errmsg old = *err;
    struct slice rest = slice_str(old.text);
    struct slice number;
    uint64_t line;

    if (slice_starts(rest, SLICE("line "))) {
        rest = slice_of(rest.p + 5, rest.n - 5);
        if (scan_token(&rest, ',', 10, &number) == 0 && scan_u64(number, UINT32_MAX, &line) == 0) {
            rest = slice_trim(rest);
            errmsg_set(err, "%s:%u: %.*s", file, (unsigned)line, SLICE_FMT(rest));
            return;
        }
    }
    if (!slice_starts(slice_str(old.text), slice_str(file))) {
        errmsg_wrap(err, "%s", file);
    }
}

/* A node says "team x: spec.colour: unknown field": the line of that value, else of the team. */
static void file_place(void *arg, const char *message, char *out, size_t cap)
{
    struct file *f = arg;

    for (unsigned i = 0; i < f->n; i++) {
        const struct file_resource *r = &f->resources[i];
        char text[ERRMSG_BYTES_MAX];
        int n = snprintf(text, sizeof text, "%s %s: ", cli_text(r->val, "kind", ""),
                         cli_text(r->val, "name", ""));
        if (n < 0 || (size_t)n >= sizeof text || strncmp(message, text, (size_t)n) != 0) {
            continue;
        }
        (void)slice_copy_str(slice_of(message + n, strcspn(message + n, ":")), text, sizeof text);
        (void)snprintf(out, cap, "%s:%u: ", r->source->name, file_line(r, text));
        return;
    }
}

/* The kinds are in that order. */
static int file_order(const void *a, const void *b)
{
    const struct file_resource *p = a, *q = b;
    enum kind kp = file_kind(p->val), kq = file_kind(q->val);

    if (kp != kq) {
        return kp < kq ? -1 : 1;
    }
    return (p->place > q->place) - (p->place < q->place);
}

void file_sort(struct file *f)
{
    qsort(f->resources, f->n, sizeof *f->resources, file_order);
}

/* {"kind":...,"name":...,"spec":{...}} */
static void file_write_one(struct jsonw *w, yyjson_val *val, struct slice owner)
{
    yyjson_val *key, *value;
    size_t i, n;

    jsonw_obj(w);
    jsonw_kstr(w, "kind", cli_text(val, "kind", ""));
    jsonw_kslice(w, "name", json_slice(yyjson_obj_get(val, "name")));
    jsonw_kobj(w, "spec");
    yyjson_obj_foreach(yyjson_obj_get(val, "spec"), i, n, key, value)
    {
        /* An exported file names the owner that the resource had then. */
        if (owner.n == 0 || !slice_eq(json_slice(key), SLICE(MANAGED_BY))) {
            jsonw_key_slice(w, json_slice(key));
            jsonw_val(w, value);
        }
    }
    if (owner.n > 0) {
        jsonw_kslice(w, MANAGED_BY, owner);
    }
    jsonw_obj_end(w);
    jsonw_obj_end(w);
}

unsigned file_write_body(struct file *f, unsigned at, size_t max)
{
    unsigned i = at;
    struct jsonw w;

    buf_clear(&f->body);
    jsonw_init(&w, &f->body);
    jsonw_obj(&w);
    jsonw_key(&w, "resources");
    jsonw_arr(&w);
    while (i < f->n) {
        size_t before = f->body.n;
        file_write_one(&w, f->resources[i].val, f->owner);
        if (i > at && f->body.n + 2 > max) {
            f->body.n = before;
            break;
        }
        i++;
    }
    jsonw_arr_end(&w);
    if (i == f->n && f->n_deletions > 0) {
        jsonw_kraw(&w, "delete", f->deletions);
    }
    jsonw_obj_end(&w);
    return i;
}

static void file_init(struct file *f, const char *name)
{
    *f = (struct file){.name = name};
    arena_init(&f->arena, NULL);
    strmap_init(&f->names);
    buf_init(&f->body, FILE_BODY_BYTES_MAX);
}

static void file_add_text(struct file *f, const char *name, struct slice text)
{
    struct file_source *source = arena_alloc(&f->arena, sizeof *source);
    struct file_reader r = {.f = f, .source = source};
    struct errmsg err = {0};

    *source = (struct file_source){name, arena_slice(&f->arena, text)};
    if (yaml_to_json(source->text, file_on_doc, &r, &err) != 0 &&
        f->n_mistakes++ < FILE_MISTAKES_MAX) {
        file_name_line(name, &err);
        (void)cli_fail(CLI_REFUSED, "%s", err.text);
    }
}

static int file_add(struct file *f, const char *name)
{
    struct buf text;
    int rc = cli_read_file(name, CLI_FILE_BYTES_MAX, &text);

    f->text_bytes += text.n;
    f->empty = slice_trim(buf_slice(&text)).n == 0 ? name : f->empty;
    if (rc == CLI_OK && f->text_bytes > YAML_FILE_BYTES_MAX) {
        rc = cli_fail(CLI_REFUSED, "%s: the %s %zu bytes, but the limit is %u MiB; split it",
                      f->name, name == f->name ? "file has" : "files have at least", f->text_bytes,
                      YAML_FILE_BYTES_MAX >> 20);
    }
    if (rc == CLI_OK && f->n_mistakes <= FILE_MISTAKES_MAX) {
        file_add_text(f, name, buf_slice(&text));
    }
    buf_deinit(&text);
    return rc;
}

static bool file_is_directory(const char *path)
{
    struct stat st;

    return strcmp(path, "-") != 0 && stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

/* Hidden entries belong to tools: .git, .github, and the ..data of a Kubernetes volume. */
static int file_is_visible(const struct dirent *entry)
{
    return entry->d_name[0] != '.';
}

static bool file_has_suffix(const char *name)
{
    const char *dot = strrchr(name, '.');
    const struct slice suffix = slice_str(dot != NULL ? dot : "");

    return slice_ieq(suffix, SLICE(".yaml")) || slice_ieq(suffix, SLICE(".yml")) ||
           slice_ieq(suffix, SLICE(".json"));
}

static int file_add_directory(struct file *f, const char *directory, unsigned depth)
{
    const bool has_slash = directory[strlen(directory) - 1] == '/';
    struct dirent **entries = NULL;
    int n, rc = CLI_OK;

    if (depth == FILE_DEPTH_MAX) {
        return cli_fail(CLI_REFUSED, "%s: directories are nested more than %d deep", directory,
                        FILE_DEPTH_MAX);
    }
    n = scandir(directory, &entries, file_is_visible, alphasort);
    if (n < 0) {
        return cli_fail(CLI_REFUSED, "%s: %s", directory, strerror(errno));
    }
    for (int i = 0; i < n; i++) {
        const char *path =
            arena_printf(&f->arena, "%s%s%s", directory, has_slash ? "" : "/", entries[i]->d_name);
        struct stat st;
        /* A broken link may have led to a directory, whose resources --prune would delete. */
        if (rc == CLI_OK && stat(path, &st) != 0) {
            rc = cli_fail(CLI_REFUSED, "%s: %s", path,
                          errno == ENOENT ? "the target of this link does not exist"
                                          : strerror(errno));
        } else if (rc == CLI_OK && S_ISDIR(st.st_mode)) {
            rc = file_add_directory(f, path, depth + 1);
        } else if (rc == CLI_OK && file_has_suffix(entries[i]->d_name)) {
            rc = file_add(f, path);
        }
        free(entries[i]);
    }
    free(entries);
    return rc;
}

static int file_finish(struct cli *cli, struct file *f)
{
    if (f->n_mistakes > 0) {
        return f->n_mistakes > FILE_MISTAKES_MAX ? cli_fail(CLI_REFUSED, "there are more errors")
                                                 : CLI_REFUSED;
    }
    (void)file_write_body(f, 0, FILE_BODY_BYTES_MAX);
    cli->place = file_place;
    cli->place_arg = f;
    return f->n ? CLI_OK
                : cli_fail(CLI_REFUSED, "%s: the %s contains no resources", f->name,
                           file_is_directory(f->name) ? "directory" : "file");
}

int file_read(struct cli *cli, struct file *f, const char *name, struct slice text)
{
    file_init(f, name);
    file_add_text(f, name, text);
    return file_finish(cli, f);
}

int file_load(struct cli *cli, struct file *f)
{
    int rc;

    file_init(f, cli_opt(cli, OPT_FILE));
    if (!f->name) {
        return cli_fail(CLI_USAGE, "-f is required: pass -f FILE, or -f - for stdin");
    }
    rc = file_is_directory(f->name) ? file_add_directory(f, f->name, 0) : file_add(f, f->name);
    return rc ? rc : file_finish(cli, f);
}

void file_deinit(struct cli *cli, struct file *f)
{
    for (unsigned i = 0; i < f->n_docs; i++) {
        yyjson_doc_free(f->docs[i]);
    }
    strmap_deinit(&f->names);
    mem_free(f->docs);
    mem_free(f->resources);
    buf_deinit(&f->body);
    arena_deinit(&f->arena);
    cli->place = NULL;
}

bool file_kind_is_known(struct cli *cli, enum kind kind)
{
    return kind_table(kind)->level == 0 ||
           cli_peek(cli, cli_path(cli, "/admin/v1/%s?limit=1", kind_plural(kind)), NULL) != 404;
}
