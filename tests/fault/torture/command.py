"""A command of `picket` that an operator gives during the run, and gives again when it fails: the master may be
restarting, or too many other servers away, at just that moment."""

import subprocess
import tempfile
import time

from .sandbox import die_with_parent

AGAIN_AFTER_S = 1.0


class Command:
    def __init__(self, cluster, *arguments):
        self.arguments = arguments
        self._cluster = cluster
        self._output = tempfile.TemporaryFile()
        self._last_words = ""
        self._process = None
        self._again_at = 0.0
        self.tries = 0

    def done(self):
        """Starts it when it does not run; True once it has ended with exit code 0. Never waits."""
        if self._process is None:
            if time.monotonic() < self._again_at:
                return False
            self._output.seek(0)
            self._output.truncate(0)
            self._process = subprocess.Popen(
                [self._cluster.programs["picket"], *self.arguments], env=self._cluster.user_environment(),
                stdin=subprocess.DEVNULL, stdout=self._output, stderr=self._output, preexec_fn=die_with_parent)
            self.tries += 1
        code = self._process.poll()
        if code is None:
            return False
        self._process = None
        self._last_words = self._words()
        self._again_at = time.monotonic() + AGAIN_AFTER_S
        return code == 0

    def end(self):
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None
        self._output.close()

    def last_words(self):
        """Of the try that runs, or of the one before while it has said nothing."""
        return self._words() or self._last_words

    def _words(self, lines=4):
        self._output.seek(0)
        return " / ".join(self._output.read().decode(errors="replace").split("\n")[-lines - 1:-1])

    def __str__(self):
        return f"picket {' '.join(self.arguments)}"
