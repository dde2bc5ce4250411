"""Outside tokens and the lock's queue in the Python package."""

import signal

from python_case import PythonTest

import picket
from harness import eventually, main

WAITER = """
import picket, sys
client = picket.Client(connect_timeout=60)
try:
    with client.lock(sys.argv[1]) as held:
        print(held.generation)
except KeyboardInterrupt:
    input()
"""


class Locks(PythonTest):
    def await_waiters(self, count: int) -> None:
        def are_queued() -> bool:
            with self.assertRaises(picket.LeaseHeldError) as refusal:
                self.client.lock(self.path, timeout=0)
            return f"earlier waiters: {count}" in str(refusal.exception)
        eventually(are_queued, f"{count} clients wait")

    def test_tokens(self) -> None:
        old = self.client.lock(self.path, token=0)
        with self.client.lock(self.path, token=1 << 63) as new:
            self.assertRaises(picket.FencedError, old.mkdir, f"{self.dir}/d")
            new.mkdir(f"{self.dir}/d")
        self.assertRaises(picket.FencedError, old.release)
        for token in (1, None):
            self.assertRaises(picket.FencedError, self.client.lock, self.path, token=token)
        self.assertRaises(ValueError, self.client.lock, self.path, token=-1)

    def test_an_interrupted_waiter_leaves_the_queue(self) -> None:
        waiters = []
        with self.client.lock(self.path):
            for count in (1, 2):
                waiters.append(self.start_python(WAITER))
                self.await_waiters(count)
            waiters[0].send_signal(signal.SIGINT)
            self.await_waiters(1)
        self.assertGreater(int(self.finish(waiters[1])[0]), 0)
        self.assertEqual(self.finish(waiters[0], "\n")[0], "")


if __name__ == "__main__":
    main()
