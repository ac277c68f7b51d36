"""Tests that random pauses reach only a run's own processes, and never undo a test's own stop."""
import os
import signal
import subprocess
import unittest
from unittest import mock

import stress


class StressTest(unittest.TestCase):
    def start(self):
        process = self.enterContext(subprocess.Popen(["sleep", "600"], process_group=0))
        self.addCleanup(process.kill)
        return process.pid

    def test_only_a_process_of_the_run_is_paused_and_it_continues(self):
        other = self.start()
        with mock.patch("stress.PAUSED", ("sleep",)), mock.patch.dict(os.environ), stress.applied():
            own = self.start()
            os.waitid(os.P_PID, own, os.WSTOPPED)
        self.assertNotEqual(stress.status_of(own)["State"], "T")
        self.assertIsNone(os.waitid(os.P_PID, other, os.WSTOPPED | os.WCONTINUED | os.WNOHANG))

    def test_a_stop_before_or_during_a_pause_lasts(self):
        before, during = self.start(), self.start()
        os.kill(before, signal.SIGSTOP)
        os.waitid(os.P_PID, before, os.WSTOPPED)
        with stress.paused(before), stress.paused(during):
            os.waitid(os.P_PID, during, os.WSTOPPED)
            os.kill(during, signal.SIGSTOP)
        self.assertEqual([stress.status_of(pid)["State"] for pid in (before, during)], ["T", "T"])
