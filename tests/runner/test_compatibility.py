"""Tests that the comparisons with the last release notice what they should."""
import unittest
from pathlib import Path
from unittest import mock

import interface
from execute import Outcome
from plan import Step
from previous import Correction, excuse
from results import Count, judge


class InterfaceTest(unittest.TestCase):
    def test_a_name_of_each_kind_is_missed(self):
        gone = {"### key create": "command: key create", "`--exit-code": "flag of diff: --exit-code",
                '{"rejoin': "flag of quorated: rejoin", "`/v1/embeddings": "route /v1/embeddings: POST",
                "`/admin/v1/whoami": "route /admin/v1/whoami: GET", "`window.tz": "setting of budget: window.tz",
                "month quarter": "value of window.every in budget: quarter", "`budget_exceeded": "error code: budget_exceeded",
                "`x-quorate-user": "header in Request headers: x-quorate-user", '"conflict': "admin API: conflict",
                '"VAULT_ADDR': "environment variable: VAULT_ADDR", "`quorate_sessions_open": "quorate_sessions_open: gauge"}

        def renamed(file):
            text = file.read_bytes().decode()
            for name in gone:
                text = text.replace(name, name + "2")
            return text

        with mock.patch.object(Path, "read_text", renamed):
            problems = "\n".join(interface.check(interface.ROOT)) + "\n"
        self.assertEqual([name for name in gone.values() if f"{name}\n" not in problems], [])


class CorrectionTest(unittest.TestCase):
    def count(self, output, file="prices", test="a batch"):
        count, problem = judge("count", int("FAIL" in output), output)
        outcome = Outcome(Step(file, ""), count, [problem] if problem else [], output=output)
        return excuse(outcome, [Correction("prices", test, "4 !== 1", "It was undercharged.")]).count

    def test_only_the_listed_failure_is_excused(self):
        listed = "ok other\nFAIL a batch\n  | 4 !== 1\nnot ok its parent\n"
        self.assertEqual(self.count(listed + "1 passed, 2 failed\n"), Count(1, 0, 2))
        self.assertTrue(self.count(listed + "1 passed, 2 failed\n", file="jobs").failed)
        self.assertTrue(self.count(listed.replace("4 !==", "0 !==") + "1 passed, 2 failed\n").failed)
        self.assertTrue(self.count(listed + "FAIL a stream\n  | 4 !== 1\n1 passed, 3 failed\n").failed)
        self.assertTrue(self.count(listed + "Segmentation fault\n").failed)

    def test_an_entry_names_a_single_test(self):
        self.assertTrue(self.count("FAIL a batch\n  | 4 !== 1\n0 passed, 1 failed\n", test="*").failed)

    def test_an_entry_whose_test_passes_is_a_failure(self):
        self.assertEqual(self.count("ok a batch\n1 passed, 0 failed\n"), Count(1, 1))
