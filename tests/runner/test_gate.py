"""Tests how script/gate judges and stores figures, without measuring any."""
import contextlib
import io
import json
import tempfile
import unittest
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import ModuleType

SCRIPT = Path(__file__).resolve().parents[2] / "script/gate"


def figures(worker, raft=5000, ms=500, query=20000, wakeups=40, native_ms=200):
    threads = {"worker": worker, "parser": 0, "query": query, "records": 0, "upkeep": 0, "storage": 0, "raft": raft, "others": 0}
    return {"run": {"requests": 20, "ms": ms}, "threads": threads, "functions": {},
            "native": {"requests": 200, "ms": native_ms, "wakeups": wakeups}}


class GateTest(unittest.TestCase):
    def setUp(self):
        self.gate = gate = ModuleType("gate")
        gate.__file__ = str(SCRIPT)
        SourceFileLoader("gate", str(SCRIPT)).exec_module(gate)
        directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        gate.RELEASE, gate.stored_file = directory / "release.json", lambda: directory / "stored.json"
        gate.RELEASE.write_text(json.dumps({"release": "1.0", "ratios": {}}))
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))

    def judge(self, old, new):
        return self.gate.judge("turn", old, new, 0.03, self.gate.load(self.gate.RELEASE))

    def test_small_steps_cannot_add_up_beyond_the_limit_since_the_release(self):
        for old, new in ((1000, 1015), (1015, 1030), (1030, 1040)):
            self.gate.store({"turn": figures(new)}, {"turn": figures(old)}, None)
        self.assertEqual([self.judge(figures(1040), figures(n)) for n in (1045, 1060)], ["passed", "failed"])
        self.assertIn("since 1.0  +6.0 %", self.output.getvalue())
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(self.output):
            self.gate.store({"turn": figures(1060)}, {"turn": figures(1040)}, None)
        self.gate.store({"turn": figures(1060)}, None, "1.1")
        self.assertEqual(self.judge(figures(1060), figures(1070)), "passed")

    def test_work_that_moves_to_the_raft_thread_fails_but_a_slower_run_does_not(self):
        self.assertEqual(self.judge(figures(1000), figures(1000, raft=90000)), "failed")
        self.assertIn("thread raft: 90000, was 5000", self.output.getvalue())
        self.assertEqual(self.judge(figures(1000), figures(1000, raft=90000, ms=5000)), "passed")

    def test_new_work_on_the_query_thread_fails(self):
        self.assertEqual([self.judge(figures(1000), figures(1000, query=n)) for n in (25000, 50000)], ["passed", "failed"])

    def test_a_wakeup_for_each_request_fails_but_the_timers_of_a_slower_run_do_not(self):
        self.assertEqual(self.judge(figures(1000), figures(1000, wakeups=240, native_ms=300)), "failed")
        self.assertIn("wake-ups: 1.20, were 0.20", self.output.getvalue())
        self.assertEqual(self.judge(figures(1000), figures(1000, wakeups=240, native_ms=1200)), "passed")
