"""Real servers whose wall clocks jump, and `picket admin clock`."""

import pathlib
import random
import re
import ssl
import time
import unittest
from typing import Any

from harness import EXIT_CONFLICT, PICKET, Cluster, ClusterTest, eventually, main
from security.secure_case import SecureCluster, tls_context, web
from torture.faults import clock

FOUR_DAYS_MS = 4 * 86_400_000
TRASH_SWEEP_SECONDS = 65


class ClusterWithClock(Cluster):
    """The processes that start while `clock_file` is set take their wall clock from it."""

    clock_file: pathlib.Path | None = None

    @property
    def environment(self) -> dict[str, str]:
        if self.clock_file is None:
            return dict(super().environment)
        return {**super().environment, "LD_PRELOAD": clock.library(), "FAKETIME_TIMESTAMP_FILE": str(self.clock_file),
                "FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1",
                "FAKETIME_FORCE_MONOTONIC_FIX": "0"}


class SecureClusterWithClock(ClusterWithClock, SecureCluster):
    pass


@unittest.skipUnless(clock.library(), "libfaketime is not installed")
class ClockTest(ClusterTest):
    each = True
    cluster_class = ClusterWithClock

    def setUp(self) -> None:
        if re.search(rb"__[at]san_init", pathlib.Path(PICKET).read_bytes()):
            self.skipTest("libfaketime and the sanitizer cannot initialise together")
        super().setUp()
        self.clock_file = pathlib.Path(self.cluster.home, "clock")
        self.cluster.ok("put", "-", "/file", stdin=b"content")
        self.cluster.ok("rm", "/file")

    def set_clock(self, offset: str) -> None:
        draft = self.clock_file.with_suffix(".new")
        draft.write_text(offset)
        draft.replace(self.clock_file)

    def restart_with_clock(self, names: list[str], offset: str) -> None:
        self.set_clock(offset)
        for name in names:
            self.cluster.kill(name)
        self.cluster.clock_file = self.clock_file
        self.cluster.up()
        self.cluster.clock_file = None

    def clocks(self, *words: str) -> dict[str, Any]:
        return dict(self.cluster.ok("admin", "clock", *words, "--json").json)

    def warning(self, name: str = "safe_clock") -> str:
        checks = self.cluster.run("cluster", "status", "--json").json["checks"]
        return "".join(finding for check in checks if check["name"] == name for finding in check["findings"])


class SafeClock(ClockTest):
    def test_a_master_that_is_ahead_leaves_the_trash_alone(self) -> None:
        self.restart_with_clock([name for name in self.cluster.processes() if name.startswith("master")], "+0")
        self.set_clock("+4d")
        eventually(lambda: "set right" in self.warning(), "the status names the master's clock")
        self.assertIn("4d ahead of the safe clock", self.warning())
        self.one_line(self.cluster.run("admin", "clock", "accept", code=EXIT_CONFLICT), "hosts agree", "--force")
        time.sleep(TRASH_SWEEP_SECONDS)
        self.set_clock("+0")
        eventually(lambda: not self.warning(), "the warning ends")
        self.cluster.ok("trash", "restore", "/file")
        self.assertEqual(self.cluster.ok("cat", "/file").out, "content")

    def test_after_an_outage_an_operator_accepts_the_time(self) -> None:
        self.restart_with_clock(list(self.cluster.processes()), "+4d")
        eventually(lambda: "it resumes in " in self.warning(), "the status says when deletion resumes")
        self.assertIn("picket admin clock accept", self.cluster.ok("admin", "clock").out)
        self.assertAlmostEqual(self.clocks()["difference_ms"], FOUR_DAYS_MS, delta=120_000)
        self.assertAlmostEqual(self.clocks("accept")["moved_ms"], FOUR_DAYS_MS, delta=120_000)
        self.assertIsNone(self.clocks()["accepted_in_ms"])
        self.assertEqual(self.warning(), "")


class Certificates(ClockTest):
    cluster_class = SecureClusterWithClock

    def store(self) -> None:
        for size in (100, 6 << 20):
            content = random.randbytes(size)
            self.cluster.ok("put", "-f", "-", "/stored", stdin=content)
            self.assertEqual(self.cluster.ok("cat", "/stored").raw, content)

    def test_one_that_was_issued_while_the_master_was_ahead_works(self) -> None:
        def renewed() -> bool:
            self.cluster.ok("ls", "/")
            return identity.read_bytes() != first

        self.restart_with_clock([name for name in self.cluster.processes() if name.startswith("master")], "+0")
        identity = next(pathlib.Path(self.cluster.home).glob(".config/picket/credentials/*/identity.pem"))
        first = identity.read_bytes()
        self.set_clock("+60d")
        eventually(renewed, "the user has a new certificate")
        self.set_clock("+0")
        eventually(lambda: not self.warning(), "the master's clock is right")
        self.store()

    def begins_in_the_future(self, name: str) -> bool:
        """As an HTTPS client judges that server's certificate."""
        try:
            web(self.cluster.processes()[name]["http"], "/healthz", tls_context(self.cluster.status()["credentials"]))
        except ssl.SSLCertVerificationError as error:
            return "not yet valid" in error.verify_message
        return False

    def test_those_from_the_future_are_named_and_replaced(self) -> None:
        self.cluster.ok("dev", "up", "--gateways=1")
        servers = ["master", "chunkserver-1", "gateway-1"]
        self.restart_with_clock(servers, "+0")
        self.set_clock("+50d")
        eventually(lambda: all(map(self.begins_in_the_future, servers[:2])), "two servers have renewed theirs")
        self.restart_with_clock(["gateway-1"], "+50d")  # it asks at its start, and then only once a minute
        eventually(lambda: self.begins_in_the_future("gateway-1"), "the gateway has renewed its own")
        self.cluster.kill("gateway-1")
        self.set_clock("+0")
        eventually(lambda: "'gateway-1' begins only in 50 days" in self.warning("certificates"), "the status tells")
        self.restart_with_clock(["master"], "+0")  # which forgets the highest serial
        eventually(lambda: not any(map(self.begins_in_the_future, servers)), "all have been replaced")
        eventually(lambda: not self.warning("certificates"), "the status knows it")
        expires = self.cluster.ok("whoami", "--json").json["certificate"]["expires"]
        self.assertLess(expires, time.strftime("%F", time.gmtime(time.time() + 92 * 86_400)))

    def test_a_chunkserver_that_is_behind_serves_and_is_named(self) -> None:
        self.restart_with_clock(["chunkserver-1"], "-2h")
        self.store()
        eventually(lambda: "behind that of master" in self.warning("clocks"), "the status names its clock")
        self.assertEqual(self.warning("replication"), "")

    def test_a_chunkserver_that_is_far_ahead_is_avoided_and_named(self) -> None:
        self.restart_with_clock(["chunkserver-1"], "+0")
        self.set_clock("+100d")
        for _ in range(5):
            self.store()
            time.sleep(0.5)
        eventually(lambda: "so far ahead" in self.warning("clocks"), "the status names its clock")
        self.set_clock("+0")
        eventually(lambda: not self.warning("clocks") + self.warning("chunkservers"), "it is back")


if __name__ == "__main__":
    main()
