"""Erasure coding in the console, in headless Chromium."""

import os

import console_browser_test
from harness import MIB, eventually, main


class Coding(console_browser_test.BrowserTest):
    settings = {"gateways": 1, "master_heartbeat": "200ms", "master_coding_interval": "1s", "master_lease": "2s",
                "master_suspect_after": "2s", "master_dead_after": "4s", "master_repair_grace": "1s",
                "chunkserver_capacity": "1GiB"}

    def test_fragments_progress_and_savings(self) -> None:
        for directory, age in (("/cold", "0s"), ("/warm", "1d")):
            self.cluster.ok("mkdir", directory)
            self.cluster.ok("put", "-", f"{directory}/file", stdin=os.urandom(4 * MIB))
            self.cluster.ok("attr", "set", "--coding=rs-2-1", f"--coding-after={age}", directory)
        self.cluster.ok("attr", "wait", "--timeout=2m", "/cold")

        self.visit("files", path="/cold/file")
        self.browser.wait_for("th", "rs-2-1")

        def complete() -> bool:
            """A chunkserver that has stalled is shown as suspect for a moment."""
            fragments = sorted("".join(text.split()) for text in self.browser.texts(".replica.ok"))
            return fragments == ["f0data", "f1data", "f2parity"] and not self.browser.texts(".lacking")
        eventually(complete, "the page shows three good fragments, and that none is lacking")
        self.visit("repair")
        self.browser.wait_for(".tile", "Space saved", "5.8")
        self.browser.wait_for(".tile", "Left to convert", "1 chunk", "to encode")
        self.browser.wait_for(".card", "modified less than 1d ago")
        self.visit("")
        self.browser.wait_for(".tile", "erasure coding saves 5.8")
        self.browser.wait_for(".tile", "in 2 chunks")

        self.cluster.kill("chunkserver-1")
        self.visit("files", path="/cold/file")
        self.browser.wait_for(".lacking", "2 of 3")
        self.browser.wait_for(".replica.critical", "server dead")


if __name__ == "__main__":
    main()
