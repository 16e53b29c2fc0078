"""Processes that write to a store until they are killed."""

import multiprocessing
import signal
import sys
import time
from contextlib import suppress

from . import operations, workers

KILLED = -signal.SIGKILL
"""The exit code of a killed process."""

TIMEOUT = 120.0
"""The maximum number of seconds for a process that is not killed."""


class CrashingProcess:
    """A process that works until it is killed.

    Arguments:
        moment: the seconds until it is killed.
        working: whether to count them from the begin of its work, and not from its start.
        method: how `multiprocessing` starts it. A fork is faster; ``spawn`` passes the current environment variables.
        work: the arguments of `workers.run`, or of `operations.perform`.
    """

    def __init__(self, moment=TIMEOUT, *, working=False, method="forkserver", **work):
        context = multiprocessing.get_context(method)
        ours = [name for name in sys.modules if name.startswith("workloadmanager")]
        context.set_forkserver_preload(["pytest", *ours])
        self.moment, self._working = moment, working
        self._receiver, sender = context.Pipe(duplex=False)
        self._process = context.Process(target=_main, args=(sender, work))
        self._process.start()
        sender.close()

    def end(self):
        """Wait for its end, and kill it at its moment. Return the exit code, and how many seconds it ran."""
        started = start = self._receiver.recv()
        if self._working and self._receiver.poll(TIMEOUT):
            with suppress(EOFError):  # it ended before its work began
                start = self._receiver.recv()
        self._process.join(max(0, start + self.moment - time.monotonic()))
        self._process.kill()
        self._process.join()
        code, seconds = self._process.exitcode, time.monotonic() - started
        assert code == 0 or (code == KILLED and self.moment < TIMEOUT), f"a process ended with {code} after {seconds} s"
        return code, seconds


def _main(sender, work):
    """Run the work in the child process. Report the time after the imports, and when the work begins."""
    sender.send(time.monotonic())
    do = operations.perform if "operation" in work else workers.run
    do(lambda: sender.send(time.monotonic()), **work)
