/* Guardrails on attached files: which are text, how they are rewritten, and which are refused. */
#include <iconv.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/check.h"
#include "base/crypto.h"
#include "base/rng.h"
#include "node/llm/dialect/attachment.h"
#include "node/policy/guardrails/inspect.h"
#include "node/policy/guardrails/texts.h"
#include "tests/unit/node_guardrails/fixture.h"

#define PII(more)     "{" more "'checks':[{'type':'pii','action':'redact'}]}"
#define STRICT        "'uninspectable_files':'block',"
#define WEBHOOK(more) "{" STRICT "'checks':[{'type':'webhook','url':'http://127.0.0.1:1'" more "}]}"
#define USER(part)    "{'messages':[{'role':'user','content':[" part "]}]}"
#define GEMINI(part)  "{'contents':[{'parts':[" part "]}]}"
#define CSV           "bmFtZSxtYWlsCklkYSxpZGFAaGFyYm91ci1tYWlsLm9yZwo=" /* With Ida's address. */
#define PNG           "iVBORw0KGgoAAAANSUhEUg=="
#define PDF           "JVBERi0xLjQK"
#define FILE_OF(data) USER("{'type':'file','file':{'filename':'a','file_data':'" data "'}}")
#define IMAGE         USER("{'type':'input_image','image_url':'data:image/png;base64," PNG "'}")

/* Tests write JSON with single quotes. */
static const char *json(const char *text, char out[1024])
{
    assert_true(slice_copy_str(slice_str(text), out, 1024));
    for (char *c = out; (c = strchr(c, '\'')) != NULL;) {
        *c = '"';
    }
    return out;
}

/* Returns the status. @ret_text gets all texts of the body that would be sent. */
static int inspect(const char *guardrail, const char *body, char ret_text[1024])
{
    char where[64], space[1024];
    struct guard_texts texts;
    struct fixture d;
    struct buf out;
    int rv;

    fixture_init(&d, json(guardrail, space), SPEC_ON_INPUT);
    buf_init(&out, 1u << 20);
    rv = inspect_request(&d.c, slice_str(json(body, space)), &out, where);
    assert_true(guard_texts_read(DOC_REQUEST, out.n > 0 ? buf_slice(&out) : slice_str(space),
                                 &d.arena, &texts));
    buf_clear(&out);
    for (size_t i = 0; i < texts.n; i++) {
        buf_add_slice(&out, texts.of[i]);
    }
    assert_true(slice_copy_str(out.n > 0 ? buf_slice(&out) : SLICE(""), ret_text, 1024));
    buf_deinit(&out);
    fixture_deinit(&d);
    return rv;
}

static void text_files_are_redacted_in_every_form(void **state)
{
    static const char *const bodies[] = {
        FILE_OF("data:text/csv;base64," CSV), FILE_OF("DATA:Text/CSV;charset=utf-8;BASE64," CSV),
        FILE_OF("data:application/vnd.ms-excel;base64," CSV),
        FILE_OF("data:video/mp2t;base64," CSV), FILE_OF("data:;base64," CSV),
        FILE_OF("data:text/csv,name%2Cmail%0AIda,ida%40harbour-mail.org"), FILE_OF(CSV),
        FILE_OF("bmFtZSxtYWlsCklkYSxpZGFAaGFyYm91ci1tYWlsLm9yZwoB"), /* It ends in a 0x01. */
        FILE_OF("bmFtZSxtYWlsCklkYSxp\\r\\nZGFAaGFyYm91ci1tYWlsLm9yZwo"),
        FILE_OF("name,mail\\nIda,ida@harbour-mail.org"),
        USER("{'type':'image_url','image_url':{'url':'data:image/svg+xml;base64," CSV "'}}"),
        USER("{'type':'document','source':{'type':'base64','media_type':'text/csv','data':'" CSV
             "'}}"),
        USER("{'type':'document','source':{'type':'text','media_type':'text/plain',"
             "'data':'Ida,ida@harbour-mail.org'}}"),
        USER("{'type':'tool_result','content':[{'type':'document','source':{'type':'base64',"
             "'media_type':'application/json','data':'" CSV "'}}]}"),
        USER("{'document':{'format':'csv','source':{'bytes':'" CSV "'}}}"),
        "{'input':[{'type':'function_call_output','output':[{'type':'input_file',"
        "'file_data':'data:application/xml;base64," CSV "'}]}]}",
        "{'input':[{'type':'document','mime_type':'text/csv','data':'" CSV "'}]}",
        /* A member that the API does not read changes nothing. */
        USER("{'type':'file','file':{'type':'text','file_data':'data:text/csv;base64," CSV "'}}"),
        USER("{'type':'input_file','mime_type':'image/png','file_data':'" CSV "'}"),
        GEMINI("{'inlineData':{'type':'text','mimeType':'text/csv','data':'" CSV "'}}"),
        GEMINI("{'inlineData':{'media_type':'image/png','mimeType':'text/csv','data':'" CSV "'}}"),
        GEMINI("{'inline_data':{'data':'" CSV "','mime_type':'application/x-python'}}"),
        GEMINI("{'functionResponse':{'response':{},'parts':[{'inlineData':{'mimeType':'text/csv',"
               "'data':'" CSV "'}}]}}")};
    char text[1024];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(bodies); i++) {
        assert_int_equal(inspect(PII(""), bodies[i], text), 0);
        if (strstr(text, "Ida,<EMAIL_") == NULL) {
            fail_msg("%s gives %s", bodies[i], text);
        }
        assert_int_equal(inspect("{'checks':[{'type':'pii'}]}", bodies[i], text), Q_EPERM);
    }
}

static void other_files_are_refused_on_request(void **state)
{
    static const char *const refused[] = {
        IMAGE, FILE_OF("data:application/pdf;base64," PDF), FILE_OF(PDF),
        FILE_OF("data:application/octet-stream;base64," PNG),
        FILE_OF("data:text/plain;base64,not*base64"), FILE_OF("data:text/plain;base64," PDF),
        /* Readers skip what precedes the header, even a byte order mark of UTF-16. */
        FILE_OF("data:text/plain;base64,anVuawolUERGLTEuNAoxIDAgb2Jq"),
        FILE_OF("data:text/plain;base64,//4lUERGLTEuNAoxIDAgb2Jq"),
        FILE_OF("data:text/plain,junk%0A%25PDF-1.4%0A1%200%20obj"),
        USER("{'type':'image_url','image_url':{'url':'data:text/plain;base64,R0lGODlh'}}"),
        USER("{'type':'input_audio','input_audio':{'mime_type':'text/plain','data':'UklGRiQh'}}"),
        GEMINI("{'inlineData':{'type':'text','mimeType':'application/pdf','data':'" PDF "'}}"),
        GEMINI("{'inlineData':{'media_type':'text/plain','mimeType':'image/png','data':'" PNG
               "'}}"),
        USER("{'type':'file','file':{'file_id':'f'}}"),
        USER("{'type':'input_file','file_url':'https://example.org/a.txt'}"),
        USER("{'type':'input_image','image_url':'https://example.org/a.png'}"),
        USER("{'type':'input_audio','input_audio':{'format':'wav','data':'UklGRiQAAAABAAAA'}}"),
        USER("{'type':'document','source':{'type':'url','url':'https://example.org/a.pdf'}}"),
        USER("{'type':'document','source':{'type':'file','file_id':'f'}}"),
        USER("{'type':'container_upload','file_id':'f'}"),
        GEMINI("{'fileData':{'fileUri':'gs://a/b'}}")};
    static const char *const passed[] = {
        FILE_OF("data:text/plain,A file starts with %25PDF-1.4 and has objects."),
        FILE_OF("data:text/csv;base64," CSV),
        USER("{'type':'redacted_thinking','data':'" PNG "'}"),
        USER("{'type':'output_text','text':'a','annotations':[{'type':'file_citation','file_id':'f'"
             "},"
             "{'type':'url_citation','url':'https://example.org'}]}"),
        USER("{'type':'tool_use','input':{'file':{'file_id':'f','url':'https://example.org'}}}"),
        USER("{'type':'text','text':'data: 1, 2'}")};
    char text[1024];

    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(refused); i++) {
        assert_int_equal(inspect(PII(""), refused[i], text), 0);
        if (inspect(PII(STRICT), refused[i], text) != Q_EPERM) {
            fail_msg("%s passes", refused[i]);
        }
        assert_int_equal(inspect(WEBHOOK(""), refused[i], text), Q_EPERM);
        assert_int_equal(inspect(PII(STRICT "'roles':['tool'],"), refused[i], text), 0);
        assert_int_equal(
            inspect("{" STRICT "'checks':[{'type':'pii','action':'log'}]}", refused[i], text), 0);
    }
    for (size_t i = 0; i < ARRAY_LEN(passed); i++) {
        assert_int_equal(inspect(PII(STRICT), passed[i], text), 0);
    }
    assert_int_equal(inspect(WEBHOOK(",'images':'require'"), IMAGE, text), 0);
    assert_int_equal(inspect(WEBHOOK(",'images':'require'"), FILE_OF(PDF), text), Q_EPERM);
}

/* The C library's iconv() is the reference for both directions. */
static void check_encoding(struct slice text, const char *name, bool has_bom)
{
    iconv_t converter = iconv_open(name, "UTF-8");
    char from[512] = "\xef\xbb\xbf", to[2048], *in = from + (has_bom ? 0 : 3), *out = to;
    size_t n_in = text.n + (has_bom ? 3 : 0), n_out = sizeof to;
    struct attachment_encoding encoding;
    struct buf file, decoded, written;

    memcpy(from + 3, text.p, text.n);
    assert_int_equal(iconv(converter, &in, &n_in, &out, &n_out), 0);
    (void)iconv_close(converter);
    buf_init(&file, 4096);
    buf_init(&decoded, 4096);
    buf_init(&written, 4096);
    base64_encode(slice_of(to, sizeof to - n_out), &file);
    assert_int_equal(attachment_decode((struct attachment){SLICE(""), buf_slice(&file), false},
                                       &decoded, &encoding),
                     ATTACHMENT_TEXT);
    assert_true(slice_eq(buf_slice(&decoded), text));
    attachment_encode(text, encoding, &written);
    assert_true(slice_eq(buf_slice(&written), buf_slice(&file)));
    buf_deinit(&file);
    buf_deinit(&decoded);
    buf_deinit(&written);
}

static void random_texts_keep_their_encoding(void **state)
{
    static const char *const words[] = {"Ida;", "Grüße ", "5 €\r\n", "“a”\t", "日本 ", "😀 "};
    static const char *const unicode[] = {"UTF-8", "UTF-16LE", "UTF-16BE", "UTF-32LE", "UTF-32BE"};
    struct rng r;

    (void)state;
    rng_init_seed(&r, 1);
    for (int round = 0; round < 200; round++) {
        const bool is_western = round % 2 == 0;
        struct buf text;
        buf_init(&text, 400);
        buf_add_str(&text, "name;mail\n");
        for (uint64_t n = rng_below(&r, 30); n > 0; n--) {
            buf_add_str(&text, words[rng_below(&r, is_western ? 4 : ARRAY_LEN(words))]);
        }
        for (size_t i = 0; i < ARRAY_LEN(unicode); i++) {
            check_encoding(buf_slice(&text), unicode[i], true);
        }
        for (size_t i = 0; i < 3; i++) {
            check_encoding(buf_slice(&text), unicode[i], false);
        }
        if (is_western) {
            check_encoding(buf_slice(&text), "WINDOWS-1252", false);
        }
        buf_deinit(&text);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(text_files_are_redacted_in_every_form),
        cmocka_unit_test(other_files_are_refused_on_request),
        cmocka_unit_test(random_texts_keep_their_encoding),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
