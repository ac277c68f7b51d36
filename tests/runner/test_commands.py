"""Tests script/test and .ci/run as commands, in a small repository of their own."""
import os
import shutil
import subprocess
import tempfile
import textwrap
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TABLE = """
    seconds.50 = ["old", "recent", "edited"]
    release.all = ["old", "edited"]
    step.npm = { run = "test ! -e offline || exit 77", result = "none", network = true }
    step.quick = { run = "true", result = "exit", network = true, needs = ["npm"] }
    step.lint = { run = "true", result = "exit", network = true, tier = "ci" }
    step.old = { run = "true", result = "exit", network = true, tier = "slow", pool = "computing", covers = ["old"] }
    step.recent = { run = "true", result = "exit", network = true, tier = "slow", pool = "computing", covers = ["recent"] }
    [step.edited]
    run = "! grep -q bug edited/file"
    result = "exit"
    network = true
    tier = "slow"
    pool = "computing"
    covers = ["edited"]
"""


class CommandTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / "tests/runner", self.root / "tests/runner")
        for file, text in {"tests/steps.toml": textwrap.dedent(TABLE), ".gitignore": "build\n__pycache__\n",
                           "script/setup": "#!/bin/sh\n", "script/toolchain": '#!/bin/sh\n[ "$1" = --check ] || echo "$PATH"\n',
                           ".python-version": (ROOT / ".python-version").read_text(), ".ci/run": "",
                           "tests/last-release": "released",
                           "old/file": "", "recent/file": "", "edited/file": ""}.items():
            self.write(file, text)
        for script in ("script/setup", "script/toolchain"):
            (self.root / script).chmod(0o755)
        for script in ("script/test", ".ci/run"):
            shutil.copy(ROOT / script, self.root / script)
        self.git("init")

    def write(self, file, text):
        (self.root / file).parent.mkdir(parents=True, exist_ok=True)
        (self.root / file).write_text(text)

    def git(self, *arguments, env=None):
        return subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *arguments], cwd=self.root,
                              env=os.environ | (env or {}), check=True, capture_output=True, text=True).stdout.strip()

    def commit(self, days_ago=0):
        self.git("add", ".")
        date = f"{int(time.time()) - days_ago * 86400} +0000"
        self.git("commit", "--allow-empty", "-m", "Change", env={"GIT_COMMITTER_DATE": date})
        return self.git("rev-parse", "HEAD")[:12]

    def command(self, *words):
        done = subprocess.run([self.root / words[0], *words[1:]], capture_output=True, text=True, check=False)
        return done.returncode, done.stdout, {log.stem for log in self.root.glob("build/test/*.log")}

    def passes(self):
        return {file.name: file.read_text().strip() for file in sorted(self.root.glob("build/passed/*"))}

    def age_the_steps(self):
        old, recent = self.commit(40), self.commit(2)
        for step, commit in (("edited", recent), ("old", old), ("recent", recent)):
            self.write(f"build/passed/{step}", commit)
        self.write("edited/file", "new")
        return old, recent, self.commit()

    def test_each_command_runs_its_tiers_and_says_what_it_left_out(self):
        self.commit()
        code, output, ran = self.command("script/test")
        self.assertEqual((code, ran), (0, {"npm", "quick"}))
        self.assertRegex(output, r"Not run:\n  1 steps of the ci tier.*\n  3 steps of the slow tier.*\n\n1 passed, 0 failed\n$")
        self.assertEqual(self.command(".ci/run")[::2], (0, {"npm", "quick", "lint"}))
        self.assertEqual(self.git("status", "--porcelain"), "")
        self.assertEqual(self.command("script/test", "--all")[::2], (0, {"npm", "quick", "lint", "old", "recent", "edited"}))

    def test_a_download_that_fails_is_a_failure(self):
        self.write("offline", "")
        for command in ("script/test", ".ci/run"):
            code, output, _ = self.command(command)
            self.assertEqual(code, 1)
            self.assertIn("A prerequisite failed: quick", output)

    def test_due_takes_changed_steps_first_and_then_the_oldest(self):
        old, recent, head = self.age_the_steps()
        self.assertRegex(self.command("script/test", "--overdue")[1],
                         r"^edited +edited changed\nold +it last passed 40 days ago\n2 slow")
        for step, passes in (("edited", (head, old, recent)), ("old", (head, head, recent)), ("recent", (head, head, head))):
            self.assertEqual(self.command("script/test", "--due", "1")[::2], (0, {step}))
            self.assertEqual(tuple(self.passes().values()), passes)
        self.assertIn("0 slow steps are overdue", self.command("script/test", "--due", "1")[1])

    def test_only_a_pass_of_a_commit_is_recorded(self):
        self.age_the_steps()
        before = self.passes()
        self.write("edited/file", "uncommitted")
        self.assertEqual(self.command("script/test", "--only", "edited")[0], 0)
        self.assertEqual(self.passes(), before)
        self.write("edited/file", "bug")
        self.commit()
        self.assertEqual(self.command("script/test", "--only", "edited")[0], 1)
        self.assertEqual(set(self.passes()), {"old", "recent"})

    def test_a_fresh_clone_starts_with_what_changed_since_the_release(self):
        self.git("tag", "released", self.commit())
        self.write("edited/file", "new")
        self.commit()
        self.assertEqual(self.command("script/test", "--due", "1")[::2], (0, {"edited"}))
        self.assertEqual(self.git("status", "--porcelain"), "")

    def test_a_release_resumes_until_its_own_code_has_passed_every_step(self):
        self.write("tests/steps.toml", textwrap.dedent(TABLE).replace("! grep -q bug edited/file", ". build/behaviour"))
        self.assertEqual(self.command("script/test", "--release")[::2], (2, set()))
        self.commit()
        self.write("build/behaviour", "until [ -s build/passed/old ]; do sleep 0.01; done; kill $PPID; sleep 600")
        self.assertEqual(self.command("script/test", "--release")[::2], (130, {"old", "edited"}))
        code, output, _ = self.command("script/test", "--release-status")
        self.assertEqual(code, 1)
        self.assertRegex(output, r"edited +no pass is known\n.*NOT passed 1 of the release's 2 steps")
        for behaviour, code in (("false", 1), ("true", 0)):
            self.write("build/behaviour", behaviour)
            self.assertEqual(self.command("script/test", "--release")[::2], (code, {"edited"}))

        self.write("CHANGELOG.md", "Released.")
        self.commit()
        for option in ("--release", "--release-status"):
            self.assertEqual(self.command("script/test", option)[:2], (0, "This code has passed all 2 steps of a release.\n"))
        self.write("node/covered-by-no-step.c", "")
        self.commit()
        self.assertRegex(self.command("script/test", "--release-status")[1], r"old +node/covered-by-no-step.c changed")
        self.assertEqual(self.command("script/test", "--release")[::2], (0, {"old", "edited"}))

    def test_shards_run_every_test_once(self):
        first, second = (self.command("script/test", "--all", "--shard", part)[2] - {"npm"} for part in ("1/2", "2/2"))
        self.assertEqual(sorted([*first, *second]), ["edited", "lint", "old", "quick", "recent"])
        self.assertTrue(first and second)
        self.assertEqual(self.command("script/test", "--shard", "0/2")[0], 2)

    def test_a_step_that_lacked_its_data_stays_due(self):
        self.write("tests/steps.toml", """
            release.all = ["part"]
            skip = [{ message = "no data", reason = "No data.", incomplete = true }]
            step.part = { run = "echo SKIP no data; echo 1 passed, 0 failed, 1 skipped", tier = "slow", network = true }""")
        self.commit()
        code, output, _ = self.command("script/test", "--due", "10")
        self.assertEqual(code, 0)
        self.assertRegex(output, r"(?s)1 slow steps are still overdue.*No data. Tests skipped in: part")
        self.assertEqual(self.command("script/test", "--release")[0], 1)

    def test_a_commit_that_the_clone_lacks_counts_as_no_pass(self):
        self.write("build/passed/old", "0123456789ab")
        self.commit()
        self.assertRegex(self.command("script/test", "--overdue")[1], r"old +no pass is known")

    def test_no_test_reads_from_beside_the_checkout(self):
        found = subprocess.run(["grep", "-rIlE", "--exclude-dir=node_modules", r"""\.\./(shared|reference)/""", "e2e", "unit"],
                               cwd=ROOT / "tests", capture_output=True, text=True, check=False)
        self.assertEqual((found.returncode, found.stdout), (1, ""))
