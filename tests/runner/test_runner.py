"""Tests script/test's runner on small step tables of its own."""
import os
import subprocess
import tempfile
import textwrap
import time
import unittest
from datetime import datetime
from pathlib import Path
from unittest import mock

import midnight
import plan
import release
import skips
from execute import Execution, can_isolate, processes_with
from results import Count, judge
from schedule import run_all

E2E = Path(__file__).resolve().parents[1] / "e2e"


def instant(text):
    return datetime.fromisoformat(text).timestamp()


class RunnerTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.scratch = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for directory in ("tests/e2e", "build/test"):
            (self.root / directory).mkdir(parents=True)
        self.shown, self.allowed = [], []
        self.clock = self.enterContext(mock.patch("schedule.time", wraps=time))
        self.clock.time.return_value = instant("2030-06-15T12:00Z")

    def load(self, table):
        (self.root / "tests/steps.toml").write_text(textwrap.dedent(table))
        return plan.load(self.root)

    def run_steps(self, *steps):
        def prepare(step, slot):
            return Execution(step, self.root, self.scratch, slot, self.shown.append)

        ended = run_all(list(steps), {"waiting": 2, "computing": 1}, prepare, lambda o: skips.enforce(o, self.allowed), print)
        return {o.step.name: o for o in ended}

    def run_e2e(self, source, timeout=120):
        file = self.root / "sample.test.mjs"
        file.write_text(f"import test from 'node:test';\nimport {{ watchLogs }} from '{E2E}/lib/logs.mjs';\n{source}")
        return self.run_steps(plan.Step("sample", f"'{E2E}/run' '{file}'", timeout=timeout))["sample"]

    def test_tiers_and_prerequisites(self):
        (self.root / "tests/e2e/new.test.mjs").touch()
        steps = self.load("""
            step.build = { run = "true", result = "none" }
            step.tools = { run = "true", result = "none" }
            step.lint = { run = "true", tier = "ci" }
            step.long = { run = "true", tier = "slow", needs = ["tools"] }
            e2e-defaults.quick = { build = "dev" }""")

        def names(wanted):
            return [s.name for s in plan.with_prerequisites(steps, wanted)]

        self.assertEqual([names(s.name for s in plan.up_to(steps, tier)) for tier in plan.TIERS],
                         [["build", "new"], ["lint", "build", "new"], ["lint", "tools", "long", "build", "new"]])
        self.assertEqual(names(["long"]), ["tools", "long"])
        with self.assertRaisesRegex(plan.PlanError, "Did you mean long"):
            names(["lnog"])

    def test_a_variant_repeats_a_file_with_its_own_fields(self):
        (self.root / "tests/e2e/new.test.mjs").touch()
        *_, plain, again = self.load("""
            step.build = { run = "true" }
            step.build-asan = { run = "true" }
            e2e.quick.new = { timeout = 7, build = "dev" }
            e2e-variant.again = { prefix = "A=1", tier = "slow", build = "asan", covers = ["build"] }""")
        self.assertEqual(again, plan.Step("again-new", f"A=1 {plain.run}", tier="slow", build="asan", timeout=7,
                                          covers=["tests/e2e/new.test.mjs", "build"], file="tests/e2e/new.test.mjs"))
        self.assertEqual((plain.tier, plain.prerequisites, again.prerequisites), ("quick", ["build"], ["build-asan"]))

    def test_a_folder_stands_for_its_tests_and_a_step_keeps_its_name(self):
        for file in ("mcp/mcp", "mcp/login", "mcp/agents", "limits/rates"):
            (self.root / "tests/e2e" / file).parent.mkdir(exist_ok=True)
            (self.root / f"tests/e2e/{file}.test.mjs").touch()
        steps = self.load("e2e.slow.agents = {}")
        for word, tier, names in (("mcp", "quick", ["mcp"]), ("mcp/", "quick", ["login", "mcp"]), ("limits", "quick", ["rates"]),
                                  ("./tests/e2e/mcp", "slow", ["agents", "login", "mcp"]), ("", "quick", [""]),
                                  ("tests/e2e/mcp/agents.test.mjs", "quick", ["agents"])):
            self.assertEqual(plan.named(steps, word, tier), names, word)
        (self.root / "tests/e2e/limits/login.test.mjs").touch()
        with self.assertRaisesRegex(plan.PlanError, "would both be the step login"):
            self.load("")

    def test_a_whole_file_replaces_its_quick_part(self):
        (self.root / "tests/e2e/new.test.mjs").touch()
        steps = self.load('e2e-variant.whole = { files = ["new"], tier = "ci", replaces = true }')
        self.assertEqual([plan.longest_first(plan.up_to(steps, tier)) for tier in ("quick", "ci")], [["new"], ["whole-new"]])

    def test_the_quick_tier_installs_only_pinned_packages(self):
        steps = plan.load(E2E.parents[1])
        quick = plan.with_prerequisites(steps, plan.longest_first(plan.up_to(steps, "quick")))
        installs = [step.run for step in quick if step.run.startswith("tests/e2e/install")]
        self.assertTrue(installs)
        for command in installs:
            self.assertRegex(command, r"install (npm|prices|pip \w+ --no-deps( \S+==[\w.]+)+)$")

    def test_every_file_opens_with_a_sentence(self):
        (self.root / "a").write_text("// Tests a.b, over\n// two lines. And more.\nimport x;\n// Other.")
        self.assertEqual(plan.opening_sentence(self.root / "a"), "Tests a.b, over two lines.")
        root = E2E.parents[1]
        self.assertEqual([file for file in plan.e2e_files(root).values() if not plan.opening_sentence(root / file)], [])

    def test_a_release_and_each_nightly_shard_fit_into_three_hours(self):
        steps = plan.load(E2E.parents[1])
        needed = plan.longest_first(release.steps_of(E2E.parents[1], steps))
        for names in (needed, *plan.shards(steps, plan.longest_first(plan.up_to(steps, "slow")), 9)):
            self.assertLessEqual(plan.duration(plan.with_prerequisites(steps, names)), 3 * 3600, names[0])

    def test_a_test_is_delayed_only_if_one_of_its_days_could_end(self):
        short, long, paris = plan.Step("a", ""), plan.Step("a", "", seconds=180), plan.Step("a", "", zones=["Europe/Paris"])
        for step, now, start in ((short, "12-30T23:54:00", None), (long, "12-30T23:54:00", "12-31T00:00:05"),
                                 (short, "12-31T00:00:01", "12-31T00:00:05"), (long, "12-31T00:00:05", None),
                                 (short, "03-31T21:59:00", None), (paris, "03-31T21:59:00", "03-31T22:00:05")):
            at = instant(f"2030-{now}Z")
            self.assertEqual(at + midnight.delay(step, at), instant(f"2030-{start or now}Z"))

    def test_builds_go_on_while_tests_wait_for_the_new_year(self):
        def sleep(seconds):
            self.assertEqual(((self.root / "built").exists(), (self.root / "tested").exists()), (True, False))
            self.clock.time.return_value += seconds

        self.clock.time.return_value, self.clock.sleep = instant("2030-12-31T23:59Z"), sleep
        done = self.run_steps(plan.Step("a", "touch tested", result="exit"), plan.Step("b", "touch built", result="none"))
        self.assertEqual((done["a"].count, self.clock.time()), (Count(1), instant("2031-01-01T00:00:05Z")))

    def test_mistakes_in_the_table_are_refused(self):
        for table, message in (('step.a = { run = "true", needs = ["b"] }', "needs b"),
                               ('step.a = { run = "true", timeuot = 1 }', "timeuot"),
                               ('step.a = { run = "true", pool = "fast" }', "unknown pool"),
                               ('step.a = { run = "true", tier = "never" }', "unknown tier"),
                               ('step.a = { run = "true", covers = ["moved"] }', "covers moved"),
                               ('e2e-variant.a = { prefix = "", files = ["gone"] }', "does not exist"),
                               ("e2e.quick.gone = {}", "does not exist")):
            with self.assertRaisesRegex(plan.PlanError, message):
                self.load(table)
        with self.assertRaisesRegex(plan.PlanError, "need each other"):
            plan.with_prerequisites([plan.Step("a", "true", ["b"]), plan.Step("b", "true", ["a"])], ["a"])

    def test_a_step_passes_only_with_a_count_and_exit_code_zero(self):
        self.assertEqual(judge("count", 0, "x\n3 passed, 0 failed, 1 skipped\n")[0], Count(3, 0, 1))
        self.assertEqual(judge("count", 1, "3 passed, 0 failed\n")[0], Count(3, 1))
        self.assertEqual(judge("count", 0, "3 passed, 0 failed\ncrashed\n")[0], Count(0, 1))
        self.assertEqual(judge("count", 0, "0 passed, 0 failed\n")[0], Count(0, 1))
        self.assertEqual(judge("ctest", 0, "100% tests passed out of 76\n")[0], Count(76, 0, 0))  # CMake 4.4
        self.assertEqual(judge("ctest", 8, "***Skipped\n60% tests passed, 2 tests failed out of 5\n")[0], Count(2, 2, 1))
        self.assertEqual(judge("unittest", 1, "Ran 5 tests in 1s\n\nFAILED (failures=1, errors=1)\n")[0], Count(3, 2))

    def test_steps_run_side_by_side_on_ports_of_their_own(self):
        os.mkfifo(self.root / "fifo")  # Opening it blocks until the other step has opened it too.
        done = self.run_steps(plan.Step("a", "echo $QUORATE_TEST_PORTS >fifo", result="exit", timeout=60),
                              plan.Step("b", "read -r a <fifo && [ $a != $QUORATE_TEST_PORTS ]", result="exit", timeout=60))
        self.assertEqual((done["a"].count, done["b"].count), (Count(1), Count(1)))

    def test_a_failed_or_unavailable_prerequisite_fails_its_dependents(self):
        done = self.run_steps(plan.Step("broken", "false", result="none"), plan.Step("absent", "exit 77", result="none"),
                              plan.Step("a", "touch ran", ["broken"]), plan.Step("b", "touch ran", ["absent"]))
        self.assertEqual((done["a"].count, done["b"].count), (Count(failed=1), Count(failed=1)))
        self.assertFalse((self.root / "ran").exists())

    def test_a_skip_fails_unless_a_rule_allows_it_in_that_step(self):
        self.allowed = [plan.Skip("no tape", "Tapes are rare.", ["a*"])]
        skip = "echo 'SKIP backup: no {}'; echo '1 passed, 0 failed, {} skipped'"
        done = self.run_steps(
            plan.Step("allowed", skip.format("tape", 1)), plan.Step("elsewhere", skip.format("tape", 1)),
            plan.Step("another-reason", skip.format("disk", 1)), plan.Step("a-silent-one", skip.format("tape", 2)),
            plan.Step("a-prerequisite", "echo SKIP no tape; exit 77", result="none"), plan.Step("b", "false", ["a-prerequisite"]))
        self.assertEqual({name: outcome.count for name, outcome in done.items()}, {
            "allowed": Count(1, 0, 1), "elsewhere": Count(1, 1), "another-reason": Count(1, 1), "a-silent-one": Count(1, 1, 1),
            "a-prerequisite": Count(0, 0, 1), "b": Count(0, 0, 1)})
        self.assertEqual((done["allowed"].excuses, done["b"].excuses), (self.allowed, self.allowed))

    def test_a_skip_of_node_or_cmocka_is_seen(self):
        self.assertEqual(self.run_e2e("test('a', () => {}); test('b', { skip: true }, () => {});").count, Count(1, 1))
        output = "100% tests passed, 0 tests failed out of 2\n[  SKIPPED ] 3 test(s)\n"
        self.assertEqual(judge("ctest", 0, output)[0], Count(2, 0, 3))

    def test_a_daemon_left_running_is_a_failure_and_is_ended(self):
        outcome = self.run_steps(plan.Step("a", "exec 9>lock; flock 9; setsid sleep 600 >&- 2>&- &", result="exit"))["a"]
        self.assertEqual((outcome.count.failed, outcome.problems[0][:13]), (1, "left running:"))
        self.assertEqual(self.run_steps(plan.Step("b", "flock -n lock true", result="exit"))["b"].count, Count(1))

    def test_a_process_is_found_while_it_executes_another_program(self):
        again = 'exec /bin/sh -c "$AGAIN"'
        with subprocess.Popen(["/bin/sh", "-c", again], env={"AGAIN": again, "MARK": self.root.name}) as process:
            try:
                found = [processes_with(f"MARK={self.root.name}") for _ in range(100)]
            finally:
                process.kill()
        self.assertEqual(found, [[process.pid]] * 100)

    def test_a_failure_is_shown_with_the_log_before_the_step_ends(self):
        outcome = self.run_e2e(f"""
            import fs from 'node:fs';
            test('first', () => {{ watchLogs({{ logs: () => 'what the node logged' }}); throw new Error('broken'); }});
            test('second', async () => {{
              while (!fs.readFileSync('{self.root}/build/test/sample.log', 'utf8').includes('logged')) {{
                await new Promise((ok) => setTimeout(ok, 10));
              }}
            }});""")
        self.assertEqual(outcome.count, Count(1, 1))
        self.assertEqual(self.shown[0], "[sample] FAIL first")
        self.assertEqual(self.shown[-1], "[sample]   | what the node logged")

    def test_a_step_counts_although_its_log_is_deleted(self):
        log = self.root / "build/test/sample.log"
        step = plan.Step("sample", f"until rm '{log}'; do sleep 0.1; done; echo '2 passed, 0 failed'", timeout=120)
        self.assertEqual(self.run_steps(step)["sample"].count, Count(2))

    def test_a_hung_test_is_named_when_it_is_ended(self):
        # The test sends the signal itself, so this does not depend on how quickly Node starts.
        outcome = self.run_e2e("""
            test('hangs', () => new Promise(() => {
              watchLogs({ logs: () => 'what the node logged' });
              setInterval(() => process.kill(process.pid), 200);
            }));""")
        self.assertEqual(outcome.count, Count(0, 1))
        self.assertEqual(self.shown, ["[sample] FAIL still running: hangs", "[sample]   | what the node logged"])

    def test_a_step_is_ended_by_its_timeout(self):
        outcome = self.run_steps(plan.Step("a", "sleep 600", timeout=1))["a"]
        self.assertEqual((outcome.count, outcome.problems), (Count(0, 1), ["timed out after 1 s"]))

    def test_an_isolated_step_has_only_loopback_and_its_own_directory(self):
        if not can_isolate():
            print("SKIP isolation: this user cannot create namespaces")
            self.skipTest("this user cannot create namespaces")
        os.environ["SAMPLE_API_KEY"] = "secret"
        self.addCleanup(os.environ.pop, "SAMPLE_API_KEY")
        checks = 'touch "$TMPDIR/a" b && [ ! -w /tmp ] && [ -z "$SAMPLE_API_KEY" ] && [ $(ip -o link show up | wc -l) = 1 ]'
        self.assertEqual(self.run_steps(plan.Step("a", checks, result="exit"))["a"].count, Count(1))
