#!/usr/bin/env python3
"""Each rule fires on a bad sample, and stays silent on its good neighbour."""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.dont_write_bytecode = True

import tidy
from problem import Allow, Problem
from source import Source

GUARDED = "#ifndef X_H_\n#define X_H_\n%s\n#endif\n"


class Tree(unittest.TestCase):
    """A small project in a temporary folder, with the real tables."""

    def setUp(self):
        self.temporary = tempfile.TemporaryDirectory()
        self.root = self.temporary.name
        for name in ("layers.txt", "homes.txt"):
            with open(os.path.join(HERE, name), encoding="utf-8") as f:
                self.write("tests/tidy/" + name, f.read())

    def tearDown(self):
        self.temporary.cleanup()

    def write(self, path, text):
        path = os.path.join(self.root, path)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)

    def problems(self, with_headers=False):
        return tidy.check_all(self.root, with_headers)[0]

    def rules(self, path, text, with_headers=False):
        self.write(path, text)
        return [(p.rule, p.line) for p in self.problems(with_headers) if p.path == path]

    def fires(self, rule, path, text, line=1, **kwargs):
        self.assertEqual(self.rules(path, text, **kwargs), [(rule, line)])

    def silent(self, path, text, **kwargs):
        self.assertEqual(self.rules(path, text, **kwargs), [])


class Bodies(Tree):
    def test_private_headers_stay_in_the_module(self):
        self.fires("body-private", "node/filters/a.c", '#include "base/body/jsonindex.h"\n')
        self.fires("body-private", "node/filters/b.c", '#include "base/body/jsonscan.h"\n')
        self.silent("node/filters/c.c", '#include "base/body/body.h"\n')
        self.silent("base/body/read.c", '#include "base/body/jsonindex.h"\n')
        self.silent("node/llm/dialect/scan.c", '#include "base/body/jsonscan.h"\n')

    def test_no_header_passes_a_private_one_on(self):
        self.fires("body-private", "base/body/bulk.h", '#include "base/body/jsongaps.h"\n')
        self.fires("body-private", "node/llm/dialect/dialect.h", '#include "base/body/jsonscan.h"\n')
        self.fires("body-private", "node/filters/a.c", '#include "node/llm/dialect/scan.h"\n')

    def in_function(self, statement):
        return "static void f(void)\n{\n    %s\n}\n" % statement

    def test_members_are_private(self):
        self.fires("body-private", "node/filters/a.c", self.in_function("g(v.index_);"), line=3)

    def test_only_the_module_looks_for_syntax(self):
        for statement in (r'g(slice_search(s, SLICE("\"id\"")));', r'g(slice_starts(s, SLICE("{\"id")));',
                          r'g(strstr(p, "\\u00"));', r'g(slice_eq(s, SLICE("[]")));', "g(p[0] == '\"');",
                          "g(slice_find(s, '\"'));", r'key = "\"id\":"; g(strstr(p, key));'):
            self.fires("json-search", "node/filters/a.c", self.in_function(statement), line=3)
        self.silent("base/body/read.c", self.in_function("g(p[0] == '\"');"))

    def test_other_searches_are_fine(self):
        for statement in ('g(slice_search(s, SLICE("://")));', "/* p[0] == '\"' */", 'g(body_may_have(v, "id"));'):
            self.silent("node/filters/a.c", self.in_function(statement))


class Prices(Tree):
    def in_function(self, statement: str) -> str:
        return "static void f(const struct spec_price *p)\n{\n    %s\n}\n" % statement

    def test_only_the_core_computes_with_prices(self) -> None:
        for statement in ("g(n * (double)p->input_pusd);", "sum += m->request_pusd;", "g(m->flex_times / 2);",
                          "g(n *\n      i128_max(m->search_pusd, 0));", "g(SPEC_PPM + card->markup_ppm);",
                          "g(n * p->cache_write_pusd);", "g(n * p->output_pusd > left);",
                          "int64_t each = p->output_pusd; g(n * each);", "g(price_of(m, tokens, times));"):
            self.fires("price", "node/filters/a.c", self.in_function(statement), line=3)
            self.silent("node/pricing/a.c", self.in_function(statement))

    def test_prices_may_be_compared_copied_and_shown(self) -> None:
        for statement in ("g(p->input_pusd > 0 ? n + 1 : -1);", "*ret = p->output_pusd;", "g(w, m->request_pusd, -1);",
                          "sum->cache_write_pusd += more;", "bool has = n < p->input_pusd; g(has + 1);",
                          "g(n * likely_price(m, u));"):
            self.silent("node/filters/a.c", self.in_function(statement))
        self.silent("node/filters/a.c", self.in_function("n = p->input_pusd;") + self.in_function("g(n + 1);"))

    def test_every_price_of_a_model_is_known(self) -> None:
        with open(os.path.join(HERE, "../../base/spec/model.h"), encoding="utf-8") as f:
            fields = set(re.findall(r"\w+_(?:pusd|times)\b", f.read()))
        self.assertGreater(len(fields), 30)
        for field in fields:
            self.fires("price", "node/filters/a.c", self.in_function(f"g(2 * p->{field});"), line=3)


class Reservations(Tree):
    def test_only_the_money_folder_writes(self) -> None:
        for statement in ("a->reservation.open = NULL;", "p->attempt->reservation.added_output += 1;", "a->reservation = b;",
                          "a->reservation.sizing->n++;", "--a->reservation.added_output;", "g(&a->reservation.pending);",
                          "r = &p->attempt->reservation;", "gov_settle(w, r, &actual);"):
            text = f"static void f(void)\n{{\n    {statement}\n}}\n"
            self.fires("reservation", "node/pipeline/attempt/relay/a.c", text, line=3)
            self.fires("reservation", "node/filters/a.c", text, line=3)
            self.silent("node/pipeline/attempt/money/a.c", text)

    def test_others_may_read(self) -> None:
        for value in ("a->reservation.open == NULL", "b && a->reservation.open != NULL", "a->reservation.added_output >= 1"):
            self.silent("node/filters/a.c", f"static void f(void)\n{{\n    g({value});\n}}\n")


class Sums(Tree):
    @staticmethod
    def function(statement: str, name: str = "f") -> str:
        return f"static void {name}(struct ledger_lease *l, struct ledger_window *to)\n{{\n    {statement}\n}}\n"

    def test_only_the_module_writes(self) -> None:
        for statement in ("at->w.posted += 1;", "at.a.cur.doubt = 0;", "to->ceil++;", "g(&at.w.held);", "at->a.loss -= 1;",
                          "struct ledger_bucket x = *y, z; z.over = 0;", "struct ledger_account *c = d; c->uncovered = 0;",
                          "x = (struct ledger_window){.wid = 1, .posted = 2};", "ledger_bucket_put(f, &b);"):
            self.fires("sums", "raft/state/a.c", self.function(statement), line=3)
            self.fires("sums", "raft/state/ledger_record.c", self.function(statement), line=3)
            self.silent("raft/state/ledger_record.c", self.function(statement, "ledger_window_read"))
            self.silent("raft/state/sums.c", self.function(statement))

    def test_leases_views_and_reads_are_free(self) -> None:
        for statement in ("l->presumed = true;", "view->posted += to->posted;", "g(b && to->held == 0);", "at.w = at.a.cur;"):
            self.silent("raft/state/a.c", self.function(statement))


class Layers(Tree):
    def test_an_empty_tree_has_no_problems(self):
        problems, granted, n_files = tidy.check_all(self.root, True)
        self.assertEqual((problems, granted, n_files), ([], [], 0))

    def test_includes_point_down(self):
        self.fires("layer", "base/http/h1.c", '#include "base/net/loop.h"\n')
        self.fires("layer", "base/buf.c", '#include "base/http/h1.h"\n')
        self.fires("layer", "client/main.c", '#include "raft/state/fsm.h"\n')
        self.silent("node/gov/lease/slot.c", '#include "raft/state/fsm.h"\n#include "node/gov/lease/slot.h"\n')
        self.silent("node/pipeline/call/route.c", '#include "node/policy/routing/route.h"\n')

    def test_the_pipeline_knows_no_endpoint_and_no_filter(self):
        self.fires("layer", "node/pipeline/attempt/relay/relay.c", '#include "node/endpoints/llm/llm.h"\n')
        self.fires("layer", "node/pipeline/pipeline.c", '#include "node/filters/filters.h"\n')

    def test_a_directory_has_one_row(self):
        self.write("tests/tidy/layers.txt", "base 0\nraft 3\nraft 3 base\n")
        self.assertEqual([(p.rule, p.line) for p in self.problems()], [("layer-table", 3)])

    def test_a_header_declares_only_its_own_directorys_functions(self):
        self.write("storage/db.c", "int db_open(void)\n{\n}\n")
        self.silent("storage/db.h", "int db_open(void);\n")
        self.silent("base/ops.h", "struct ops {\n    int (*db_open)(void);\n};\n")
        self.fires("declaration", "base/buf.h", "struct buf {\n    int n;\n};\nint db_open(void);\n", line=4)

    def test_two_of_the_same_number_do_not_know_each_other(self):
        self.fires("layer", "node/pipeline/request/req.c", '#include "node/admin/api/api.h"\n')

    def test_paths_start_at_the_root(self):
        self.fires("include", "base/buf.c", '#include "check.h"\n')
        self.fires("include", "base/net/tls.c", '#include "../check.h"\n')

    def test_internal_headers_stay_inside(self):
        self.fires("layer", "node/policy/routing/route.c", '#include "node/gov/view/view_i.h"\n')
        self.silent("node/gov/view/view.c", '#include "node/gov/view/view_i.h"\n')

    def test_a_folder_that_the_table_does_not_know(self):
        self.fires("layer", "node/extra/x.c", "\n")

    def test_a_part_has_the_layer_of_its_module_and_an_interface(self) -> None:
        self.write("tests/tidy/layers.txt", "base 0\nraft 1 base\nbase/a part a.h a_i.h ../b\nbase/b part b.h\n")
        for path, header in (("raft/x.c", "a/a.h"), ("base/x.c", "a/a_i.h"), ("base/a/x.c", "b/b.h"),
                             ("base/a/x.c", "a/other.h"), ("base/b/x.c", "base_i.h")):
            self.silent(path, f'#include "base/{header}"\n')
        for path, header in (("base/x.c", "base/a/other.h"), ("raft/x.c", "base/a/a_i.h"),
                             ("base/b/x.c", "base/a/a.h"), ("base/a/x.c", "raft/x.h")):
            self.fires("layer", path, f'#include "{header}"\n')

    def test_the_table_itself_points_down(self):
        self.write("tests/tidy/layers.txt", "base 0 raft\nraft 3\n")
        self.assertEqual([p.rule for p in self.problems()], ["layer-table"])

    def test_headers_of_others_have_a_home(self):
        self.fires("third-party", "node/pipeline/request/req.c", "#include <uv.h>\n")
        self.fires("third-party", "base/json.c", "#include <yyjson.h>\n")
        self.fires("third-party", "raft/link/wire.c", "#include <rocksdb/c.h>\n")
        self.silent("base/net/tls.c", "#include <openssl/ssl.h>\n#include <uv.h>\n")
        self.silent("base/crypto.c", "#include <openssl/evp.h>\n")
        self.silent("tests/sim/sim.c", "#include <raft.h>\n")


class Sizes(Tree):
    def test_a_long_file(self):
        self.fires("file-size", "base/buf.c", "\n" * 601, 601)
        self.silent("base/arena.c", "\n" * 600)

    def test_a_full_folder(self):
        for i in range(60):
            self.write(f"base/x{i}.c", "\n")
        self.assertEqual(self.problems(), [])
        self.write("base/x60.h", "\n")
        self.assertEqual([(p.rule, p.path) for p in self.problems()], [("folder-size", "base")])

    def test_a_long_line(self):
        self.fires("line-length", "base/buf.c", "int x; /* " + "a" * 100 + " */\n")
        self.silent("base/arena.c", "/*" + "a" * 96 + "*/\n")

    def test_a_long_function(self):
        body = "    work();\n"
        self.fires("function-size", "base/buf.c", "\nint buf_x(int a)\n{\n" + body * 68 + "}\n", 2)
        self.silent("base/arena.c", "int arena_x(int a)\n{\n" + body * 67 + "}\n")

    def test_tables_are_not_functions(self):
        self.silent("base/sm.c", "static const int t[] = {\n" + "    1,\n" * 100 + "};\n")


class Calls(Tree):
    def test_banned_calls(self):
        for name in ("strcpy", "sprintf", "atoi", "strtok", "gmtime", "rand", "usleep", "sscanf"):
            self.fires("banned-call", "base/buf.c", f"\nstatic int x = {name}(a);\n", 2)

    def test_the_client_prints_through_its_filter(self):
        for call in ('printf("a")', "fputs(a, stdout)", "fwrite(a, 1, 1, stderr)"):
            self.fires("banned-call", "client/cli.c", f"\nstatic int x = {call};\n", 2)

    def test_a_node_proposes_its_commands(self):
        self.fires("banned-call", "node/gov/lease/slot.c", "\nstatic int x = consensus_submit(c, s);\n", 2)

    def test_words_that_only_look_like_them(self):
        self.silent("base/buf.c", 'void buf_x(void)\n{\n    my_rand();\n    o->sleep();\n    f("atoi(");\n}\n')
        self.silent("base/buf.c", "/* strcpy() is banned. */\nint buf_a;\n")

    def test_time_and_chance_are_parameters(self):
        for name in ("time", "clock_gettime", "uv_hrtime", "uv_now", "getrandom"):
            self.fires("world", "node/gov/lease/slot.c", f"\nstatic int x = {name}(0);\n", 2)
        self.silent("base/clock.c", "static int x = clock_gettime(0);\n")
        self.silent("tests/unit/x.c", "static int x = clock_gettime(0);\n")


class Flow(Tree):
    def test_goto_goes_forward(self):
        back = "void buf_x(void)\n{\nagain:\n    if (f()) {\n        goto again;\n    }\n}\n"
        forth = "void buf_x(void)\n{\n    if (f()) {\n        goto out;\n    }\nout:\n    g();\n}\n"
        self.fires("goto", "base/buf.c", back, 5)
        self.silent("base/buf.c", forth)

    def test_labels_of_two_functions_are_two_labels(self):
        one = "void buf_%s(void)\n{\n    goto out;\nout:\n    g();\n}\n"
        self.silent("base/buf.c", one % "a" + one % "b")

    def test_states_move(self):
        self.fires("state", "node/pipeline/request/req.c", "static void x(void)\n{\n    p->state = 3;\n}\n", 3)
        self.silent("node/pipeline/request/req.c", "static void x(void)\n{\n    if (p->state == 3) {\n    }\n}\n")
        self.silent("node/pipeline/request/req.c", "static void x(void)\n{\n    p->h2_state = 3;\n}\n")
        self.silent("base/sm.c", "void sm_move(void)\n{\n    m->state = 3;\n}\n")

    def test_no_floating_point_near_money(self):
        self.fires("float", "raft/state/fsm.c", "static double x;\n")
        self.fires("float", "node/gov/lease/slot.c", "static int x = 5 * 0.5;\n")
        self.silent("node/telemetry/recent/otlp.c", "static double x = 0.5;\n")
        self.silent("raft/state/fsm.c", "static const char *v = \"1.5\"; /* 0.5 */\n")


class Names(Tree):
    def test_exported_functions_carry_their_module(self):
        self.fires("prefix", "node/gov/lease/slot.c", "int take(void)\n{\n}\n")
        self.silent("node/gov/lease/slot.c", "int slot_take(void)\n{\n}\nint gov_x(void)\n{\n}\n")
        self.silent("node/gov/lease/slot.c", "static int take(void)\n{\n}\n")
        self.silent("node/http/server/h2_session.c", "int h2_start(void)\n{\n}\n")
        self.silent("node/daemon/main.c", "int main(void)\n{\n}\n")

    def test_the_types_of_a_module_are_names_too(self):
        self.write("base/clock.h", "struct civil {\n    int y;\n};\n")
        self.silent("base/clock.c", "void civil_x(void)\n{\n}\n")

    def test_a_noun_may_have_several_files(self):
        self.write("node/gov/view/view.h", "\n")
        self.silent("node/gov/view/keyring.c", "void view_key_check(void)\n{\n}\n")
        self.fires("prefix", "node/policy/routing/plan.c", "void view_key_check(void)\n{\n}\n")

    def test_macros_and_attributes_do_not_hide_a_name(self):
        code = "STEPS(X)\n#undef X\n__attribute__((noreturn)) void check_failed(int a)\n{\n}\n"
        self.silent("base/check.c", code)
        self.fires("prefix", "base/buf.c", code, 1)


class Comments(Tree):
    def test_dead_code(self):
        for text in ("/* b->n = 2; */", "// return x;", "/* call(a, b); */", "/*\n * if (x) {\n * }\n */"):
            self.fires("dead-code", "base/buf.c", f"\n{text}\n", 2)
        self.fires("dead-code", "base/arena.c", "#if 0\nint a;\n#endif\n")

    def test_prose_is_not_code(self):
        for text in ("/* x = 2 means that; it is old. */", "/* Units held; never negative. */",
                     "/* 0 when it fails */", "/* t=0.1s take 2 -> refused;\n * later ok */"):
            self.silent("base/buf.c", text + "\n")

    def test_a_todo_names_its_issue(self):
        self.fires("todo", "base/buf.c", "/* TODO: later */\n")
        self.silent("base/buf.c", "/* TODO(#12): later */\n")


class JsonText(Tree):
    def rules_of(self, statement: str, path: str = "node/filters/a.c") -> list[tuple[str, int]]:
        return self.rules(path, "static void f(void)\n{\n    %s\n}\n" % statement)

    def test_format_strings_and_fragments_are_refused(self) -> None:
        for statement in (r'buf_printf(b, "{\"id\":\"%s\"}", id);', r'arena_printf(a, "{\"n\":" "%d}", n);',
                          r'buf_printf(b, "event: e\ndata: {\"n\":%d}\n\n", n);', 'arena_printf(a, "[%.*s]", n, p);',
                          r'buf_add_str(b, ",\"id\":");', 'buf_add_str(b, x ? "]}" : "");', "buf_add_u8(b, '{');",
                          'buf_add_slice(b, SLICE("]"));', r'start = "{\"input\":[";'):
            self.assertEqual(self.rules_of(statement), [("json-text", 3)], statement)

    def test_constants_and_prose_are_fine(self) -> None:
        for statement in (r'buf_add_str(b, "{\"id\":" "1}");', r'g("{\"version\":\"" VERSION "\"}");',
                          r'buf_add_str(b, "event: ping\ndata: {\"type\":\"ping\"}\n\n");',
                          r'buf_printf(b, "Expected {\"n\": %d}.", n);', 'buf_printf(b, "[%s]:%u", host, port);',
                          r'/* It starts with "{\"id\":" and a number. */', "g(c == '{');"):
            self.assertEqual(self.rules_of(statement), [], statement)

    def test_the_writer_and_tests_are_exempt(self) -> None:
        for path in ("base/jsonw.c", "tests/unit/base/test_a.c"):
            self.assertEqual(self.rules_of("buf_add_u8(b, '{');", path), [])


class Messages(Tree):
    def rules_of(self, statement: str, path: str = "node/filters/a.c") -> list[tuple[str, int]]:
        return self.rules(path, "static void f(void)\n{\n    %s\n}\n" % statement)

    def test_searching_an_error_is_refused(self) -> None:
        for statement in ('strstr(s->result.err.text, "presumed");', "strstr(why, quota);",
                          "slice_starts(slice_str(why), start);", 'strncmp(r->error.message, "The", 3);'):
            self.assertEqual(self.rules_of(statement), [("error-text", 3)], statement)

    def test_other_text_and_the_table_are_fine(self) -> None:
        self.assertEqual(self.rules_of('strstr(name->text, "input");'), [])
        self.assertEqual(self.rules_of("strstr(why, quota);", "raft/command/reason.c"), [])


class Parsers(Tree):
    def test_a_listed_parser_has_a_fuzzer(self):
        self.write("tests/tidy/parsers.txt", "url_parse url\n")
        self.assertEqual(self.problems(), [])
        self.write("base/http/url.c", "int url_parse(int a)\n{\n}\n")
        self.assertEqual([p.rule for p in self.problems()], ["parser"])
        self.write("tests/fuzz/fuzz_url.c", "int f(void)\n{\n    return g();\n}\n")
        self.assertEqual([p.rule for p in self.problems()], ["parser"])
        self.write("tests/fuzz/fuzz_url.c", "int f(void)\n{\n    return url_parse(1);\n}\n")
        self.assertEqual(self.problems(), [])

    def test_a_parser_at_the_edge_is_listed(self):
        self.fires("parser", "base/http/url.h", "\nint url_parse(struct slice text,\n    int b);\n", 2)
        self.silent("node/pipeline/request/req.h", "int req_parse(int a);\n")


class Headers(Tree):
    def test_a_header_compiles_alone(self):
        self.fires("self-contained", "base/buf.h", GUARDED % "size_t buf_n(void);", 3, with_headers=True)
        self.silent("base/buf.h", GUARDED % "#include <stddef.h>\nsize_t buf_n(void);", with_headers=True)

    def test_a_header_guards_itself(self):
        self.fires("self-contained", "base/buf.h", "struct buf {\n    int n;\n};\n", 1, with_headers=True)

    def test_what_was_compiled_is_remembered_until_it_changes(self):
        self.write("base/a.h", GUARDED % "struct a {\n    int n;\n};")
        text = '#ifndef B_H_\n#define B_H_\n#include "base/a.h"\nstruct b {\n    struct a a;\n};\n#endif\n'
        self.silent("base/b.h", text, with_headers=True)
        self.write("base/a.h", GUARDED % "struct other {\n    int n;\n};")
        self.fires("self-contained", "base/b.h", text, 5, with_headers=True)


class Exceptions(Tree):
    def test_they_are_counted_and_need_a_reason(self):
        self.write("base/buf.c", "int take(void)\n{\n}\n")
        self.write("tests/tidy/tidy.allow", "base/buf.c prefix it is older than the rule\n")
        problems, granted, _ = tidy.check_all(self.root, True)
        self.assertEqual((problems, len(granted)), ([], 1))
        self.write("tests/tidy/tidy.allow", "base/buf.c prefix\n")
        self.assertEqual(sorted(p.rule for p in self.problems(True)), ["allow", "prefix"])

    def test_one_that_is_not_needed_is_reported(self):
        allow = Allow("base/*.c goto reason here\n")
        self.assertEqual(allow.problems([]), [])
        self.assertEqual([p.rule for p in allow.problems(["base/buf.c"])], ["allow"])
        self.assertTrue(allow.covers(Problem("base/buf.c", 1, "goto", "")))
        self.assertEqual(allow.problems(["base/buf.c"]), [])

    def test_the_program_prints_and_fails(self):
        self.write("base/buf.c", "int take(void)\n{\n}\n")
        run = subprocess.run(
            [sys.executable, os.path.join(HERE, "tidy.py"), "--root", self.root],
            capture_output=True, text=True,
        )
        lines = run.stdout.strip().split("\n")
        self.assertEqual(run.returncode, 1)
        self.assertTrue(lines[0].startswith("base/buf.c:1: prefix: take() is exported"))
        self.assertEqual(lines[-1], f"{len(set(tidy.RULES) - tidy.sizes.ADVICE) - 1} passed, 1 failed")


class Symbols(Tree):
    """symbols.py on real objects."""

    def run_on(self, files, unbuilt=(), options=()):
        build, commands = os.path.join(self.root, "build"), []
        for path, text in files.items():
            self.write(path, text)
            os.makedirs(os.path.join(build, os.path.dirname(path)), exist_ok=True)
            source = os.path.join(self.root, path)
            command = ["gcc", "-o", path + ".o", "-c", source]
            commands.append({"directory": build, "command": " ".join(command), "file": source})
            if path not in unbuilt:
                subprocess.run(command, cwd=build, check=True)
        self.write("build/compile_commands.json", json.dumps(commands))
        run = subprocess.run([sys.executable, os.path.join(HERE, "symbols.py"), "--root", self.root, *options, build],
                             capture_output=True, text=True)
        return run.returncode, run.stdout

    def test_a_call_down_passes(self):
        self.assertEqual(self.run_on({
            "base/buf.c": "int buf_n(void) { return 0; }\n",
            "storage/db.c": "int buf_n(void);\nint db_n(void) { return buf_n(); }\n",
        }), (0, "symbols: 2 objects, 0 problems\n"))

    def test_a_call_up_fails_without_any_include(self):
        code, output = self.run_on({
            "base/buf.c": "int db_n(void);\nint buf_n(void) { return db_n(); }\n",
            "storage/db.c": "int db_n(void) { return 0; }\n",
        })
        self.assertEqual(code, 1)
        self.assertIn("base/buf.c:1: layer-call: base may not use db_n of storage", output)

    def test_data_of_a_sibling_fails(self):
        code, output = self.run_on({
            "base/http/h1.c": "extern int loop_n;\nint h1_n(void) { return loop_n; }\n",
            "base/net/loop.c": "int loop_n = 1;\n",
        })
        self.assertEqual(code, 1)
        self.assertIn("base/http may not use loop_n of base/net", output)

    def test_an_exception_is_granted_until_it_is_not_needed(self):
        self.write("tests/tidy/tidy.allow", "base/buf.c layer-call a reason\n")
        files = {"base/buf.c": "int db_n(void);\nint buf_n(void) { return db_n(); }\n",
                 "storage/db.c": "int db_n(void) { return 0; }\n"}
        self.assertEqual(self.run_on(files)[0], 0)
        code, output = self.run_on({"base/buf.c": "int buf_n;\n"})
        self.assertEqual(code, 1)
        self.assertIn("delete this line", output)

    def test_an_incomplete_build_is_not_a_pass(self):
        files = {"base/buf.c": "int buf_n;\n", "base/rng.c": "int rng_n;\n"}
        code, output = self.run_on(files, unbuilt=["base/rng.c"])
        self.assertEqual(code, 1)
        self.assertIn("only 1 of 2 objects are built", output)
        self.assertEqual(self.run_on(files, unbuilt=["base/rng.c"], options=["--partial"])[0], 0)


class Reading(unittest.TestCase):
    def test_comments_and_strings_keep_their_lines(self):
        s = Source("base/a.c", 'int a; /* one\n two */ char *b = "x { /* y";\n// z\nint c;\n')
        self.assertEqual(len(s.code_lines), len(s.lines) + 1)
        self.assertNotIn("{", s.code)
        self.assertEqual([c.line for c in s.comments], [1, 3])

    def test_functions_and_their_extent(self):
        s = Source("base/a.c", "struct x {\n    int a;\n};\n\nstatic int\na_b(int (*f)(int))\n{\n    {\n    }\n}\n")
        (f,) = s.functions
        self.assertEqual((f.name, f.line, f.body_line, f.end_line, f.static), ("a_b", 5, 7, 10, True))


if __name__ == "__main__":
    unittest.main()
