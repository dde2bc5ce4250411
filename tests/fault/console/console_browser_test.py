"""The console in headless Chromium, against real clusters."""

import http.client
import os
import signal
import subprocess
import time
import urllib.parse

from console.browser import SECONDS, Browser
from console.console_case import EXIT_FENCED, resume_fenced, start_console, start_writer
from harness import MIB, PICKET, ClusterTest, eventually, freeze, main
from security.secure_case import SecureTest

MARKUP = "<img src=x onerror=alert(1)>\"'&amp;$(exit 1) #?%41*"
PAGES = ("", "servers", "files", "writers", "repair", "fencing", "guards", "gateways", "users", "quotas",
         "snapshots", "volumes", "buckets", "checks")


class BrowserTest(ClusterTest):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.browser = cls.enterClassContext(Browser())

    def tearDown(self) -> None:
        complaints, self.browser.complaints = self.browser.complaints, []
        self.assertEqual(complaints, [])

    def visit(self, page: str, **parameters: str) -> None:
        self.browser.open(f"{self.cluster.status()['webhdfs']}/#/{page}?{urllib.parse.urlencode(parameters)}")

    def go(self, group: str, page: str) -> None:
        self.browser.click("#groups a", group)
        self.browser.click("#pages a", page)

    def download(self, expected: bytes) -> None:
        self.browser.click("#download")
        files = self.browser.downloads
        file = eventually(lambda: [one for one in files.glob("[!.]*") if one.suffix != ".crdownload"
                                   and one.read_bytes() == expected], "the download", SECONDS)[0]
        file.unlink()


class Pages(BrowserTest):
    # With a capacity of their own, the verdict does not depend on how full this machine's disk is.
    settings = {"gateways": 1, "master_heartbeat": "500ms", "master_default_chunk_size": MIB,
                "chunkserver_capacity": "1GiB"}

    def test_overview_and_its_charts(self) -> None:
        self.visit("")
        self.browser.wait_for(".verdict", "Healthy", "3 chunkservers are live")
        self.browser.wait_for(".card", "Masters", self.cluster.status()["master"], "active")

        def charted() -> bool:
            self.cluster.ok("put", "-f", "-", "/traffic", stdin=os.urandom(MIB))
            return self.browser.evaluate(
                "Chart.getChart(document.querySelector('canvas'))?.data.datasets[1].data.some((point) => point.y > 0)")
        eventually(charted, "the chart shows written bytes", SECONDS)

    def test_users_and_their_limits(self) -> None:
        self.cluster.ok("user", "limit", "nobody", "--requests", "4321")
        self.cluster.ok("user", "limit", "ann", "--weight", "0.25")
        self.visit("users")
        self.assertNotIn("ann", self.browser.wait_for(".card", "Limits", "nobody", "4321"))
        self.browser.wait_for(".card", "At the master", "%")

    def test_volumes_and_their_grants(self) -> None:
        self.visit("volumes")
        self.browser.wait_for(".card", "There is no volume", "picket volume create")
        self.cluster.ok("volume", "create", "free", "--size", "1MiB", "--shared")
        self.cluster.ok("volume", "create", "taken", "--size", "2GiB")
        self.cluster.ok("volume", "grant", "taken", "--to", "<i>node", "--id", "<u>pod")
        self.cluster.ok("volume", "create", "private", "--size", "1MiB")
        self.cluster.ok("chmod", "755", "/volumes/free", "/volumes/taken")
        self.browser.wait_for("tr", "free", "shared", "not held")
        self.browser.wait_for("tr", "taken", "of 2", "granted to <i>node, not mounted", "<u>pod")
        self.assertEqual((len(self.browser.texts("tbody tr")), self.browser.texts("main i, main u")), (2, []))
        self.browser.click("td a", "taken")
        self.browser.wait_for("h1", "volumes", "taken", "data")
        self.cluster.ok("volume", "revoke", "taken", "--id", "<u>pod")
        self.cluster.ok("volume", "rm", "free", "taken", "private")

    def test_a_symbolic_link_shows_its_target_as_text(self) -> None:
        self.cluster.ok("mkdir", "/links")
        self.cluster.ok("ln", "-s", MARKUP, "/links/soft")
        self.visit("files", path="/links")
        self.browser.wait_for("tr", "soft", MARKUP, "lrwxrwxrwx")
        self.browser.click("td a", "soft")
        self.browser.wait_for(".card", "symbolic link to", MARKUP)
        self.assertEqual(self.browser.texts("main img, #download"), [])

    def test_names_stay_text(self) -> None:
        names = [MARKUP, "a\nb\u202e\\'.html"]
        content = b"<script>alert(2)</script>" + os.urandom(2 * MIB)
        self.cluster.ok("mkdir", f"/names/{MARKUP}", "-p", "--no-glob")
        for name, shown in zip(names, (MARKUP, "a\\x0ab\\xe2\\x80\\xae\\'.html")):
            path = f"/names/{MARKUP}/{name}"
            self.cluster.ok("put", "--no-glob", "-", path, stdin=content)
            self.cluster.ok("chown", "--no-glob", "<b>ann", path)
            self.cluster.ok("setfattr", "--no-glob", "-n", "user.<i>", "-v", "0x3c753eff", path)
            self.visit("files", path="/names")
            self.browser.click("td a", MARKUP)
            self.browser.wait_for("h1", MARKUP)
            self.browser.click("td a", shown)
            self.browser.wait_for(".card", "Owner", "<b>ann")
            self.browser.wait_for("tr", "user.<i>", "<u>\\xff")
            self.assertEqual(self.browser.texts("main img, main i, main u, main script"), [])
            self.assertEqual(len(self.browser.texts(".replica.ok")), 9, "three chunks with three replicas")

            line, = self.browser.texts(".command code")
            pasted = subprocess.run(["bash", "-c", f'picket() {{ "$0" "$@"; }}; {line} --json', PICKET],
                                    env=self.cluster.environment, capture_output=True)
            self.assertEqual(pasted.returncode, 0, (line, pasted.stderr))
            self.download(content)
        self.visit("fencing", path="/names", grants="yes")
        self.browser.wait_for("tr", "grant", f"/names/{MARKUP}/{MARKUP}")

    def test_a_directory_is_paged(self) -> None:
        self.cluster.ok("mkdir", "-p", *(f"/paged/{i:03}" for i in range(130)))
        self.visit("files", path="/paged")
        self.browser.wait_for("tr", "099/")
        self.assertEqual(len(self.browser.texts("tbody tr")), 100)
        self.browser.click("#pager-Next")
        self.browser.wait_for("tr", "129/")
        self.assertEqual(len(self.browser.texts("tbody tr")), 30)
        self.browser.click("#pager-Previous")
        self.browser.wait_for("tr", "000/")

    def test_the_user_is_that_of_webhdfs(self) -> None:
        self.cluster.ok("mkdir", "-p", "/private/plans")
        self.cluster.ok("chown", "ann", "/private")
        self.cluster.ok("chmod", "700", "/private")
        self.visit("files", path="/private")
        self.browser.wait_for(".problem", "'nobody' on host 127.0.0.1 may not")
        self.browser.evaluate("document.querySelector('#user input').focus()")
        self.browser.call("Input.insertText", text="ann")
        self.browser.press("Enter")
        self.browser.wait_for("tr", "plans/")

    def test_a_stalled_writer_and_its_fencing_appear(self) -> None:
        self.visit("writers")
        self.browser.wait_for(".card", "Leases")
        writer = start_writer(self, "/it's stalled", "--writer-id", "<job>", "--soft-limit", "5s")
        freeze(writer.pid)
        self.browser.wait_for("tr", "/it's stalled", "<job>", "picket lease recover '/it'\\''s stalled'")
        holder, = self.cluster.ok("lease", "ls", "--json").json["leases"][0]["holders"]
        who = f"{holder['user']} on 127.0.0.1"
        self.assertIn(who, self.cluster.ok("lease", "ls").out)
        self.browser.wait_for("tr", "/it's stalled", who)
        self.go("Writing", "Fencing")
        self.assertNotIn("became active", self.browser.wait_for(".card", "Events"))
        self.assertNotIn("grant", self.browser.texts("td .badge"))
        self.browser.click("#grants", "Show grants")
        self.browser.wait_for("tr", "grant", "/it's stalled", "primary lease")
        self.cluster.ok("lease", "recover", "--wait", "/it's stalled")
        self.browser.wait_for("tr", "takeover", "/it's stalled", "lease recovery", "<job>")
        resume_fenced(self, writer)
        self.browser.wait_for("tr", "refusal", "/it's stalled", "STALE_", "<job>")

    def test_the_checks_are_those_of_the_command(self) -> None:
        self.visit("checks")
        self.browser.wait_for("tr", "gateways", "ok", "1 gateway is running")
        checks = self.cluster.run("cluster", "status", "--json").json["checks"]
        self.assertCountEqual(self.browser.texts("td:first-child"), [check["name"] for check in checks])
        self.go("Machines", "Gateways")
        self.browser.wait_for("tr", "running", self.cluster.status()["webhdfs"])

    def test_public_buckets_are_marked(self) -> None:
        self.cluster.ok("s3", "bucket", "create", "site", "--owner=web")
        self.cluster.ok("s3", "bucket", "create", "payroll", "--owner=web")
        self.cluster.ok("chmod", "755", "/site")
        signature = f"AWSAccessKeyId=web&Signature=any&Expires={int(time.time()) + 3600}"
        connection = http.client.HTTPConnection(self.cluster.status()["s3"].removeprefix("http://"))
        self.addCleanup(connection.close)
        connection.request("PUT", f"/site?acl&{signature}", headers={"x-amz-acl": "public-read"})
        self.assertEqual(connection.getresponse().status, 200)
        self.visit("buckets")
        self.browser.wait_for("tr", "site", "web", "public", "Anybody may list")
        self.assertNotIn("payroll", self.browser.wait_for(".card", "site", "Hidden from you: "))
        self.browser.wait_for(".note", "viewing as nobody", "buckets", "picket console")
        self.visit("files")
        self.browser.wait_for("tr", "site/", "public by ACL")
        self.assertNotIn("public", self.browser.wait_for("tr", "payroll/"))

    def test_sizes_quotas_and_snapshots_show_what_the_viewer_may_see(self) -> None:
        for directory in ("/sized/open", "/sized/mixed", "/sized/mixed/closed", "/sized/closed/hidden"):
            self.cluster.ok("mkdir", "-p", directory)
            self.cluster.ok("put", "-", f"{directory}/file", stdin=bytes(1024))
        self.cluster.ok("chmod", "700", "/sized/closed", "/sized/mixed/closed")
        for directory in ("/sized/open", "/sized/closed/hidden"):
            self.cluster.ok("quota", "set", "--names", "10", directory)
            self.cluster.ok("snapshot", "create", directory, "monday")
        self.visit("files", path="/sized")
        self.assertNotIn("≥", self.browser.wait_for("tr", "open/", "1 KiB"))
        self.browser.wait_for("tr", "mixed/", "≥ 1 KiB")
        self.browser.wait_for("tr", "closed/", "no permission")
        self.go("Usage", "Quotas")
        self.assertNotIn("hidden", self.browser.wait_for(".card", "/sized/open", "2 of 10", "3 KiB", "no limit"))
        self.go("Data", "Snapshots")
        self.assertNotIn("hidden", self.browser.wait_for(".card", "/sized/open", "monday"))
        self.browser.click("td a", "monday")
        self.browser.wait_for("tr", "file", "1 KiB")

    def test_guards(self) -> None:
        self.cluster.ok("mkdir", "-p", "/guarded/<b>out/table")
        self.cluster.ok("guard", "set", "--lock", "/guarded/lock", "/guarded/<b>out")
        self.visit("guards")
        self.browser.wait_for("tr", "/guarded/<b>out", "/guarded/lock", "not held")
        self.visit("files", path="/guarded/<b>out/table")
        self.browser.wait_for(".card", "/guarded/lock", "not held")
        self.cluster.run("mkdir", "/guarded/<b>out/late", code=EXIT_FENCED)
        self.visit("")
        self.browser.wait_for("tr", "refusal", "/guarded/<b>out", "without the guard's lock")

    def test_keyboard(self) -> None:
        self.cluster.ok("mkdir", "-p", "/keys/found")
        self.visit("")
        self.browser.wait_for(".verdict")
        for key in ("Tab", "Tab", "Tab", "Tab", "Enter"):
            self.browser.press(key)
        self.browser.wait_for("h1", "Files")
        self.browser.evaluate("document.querySelector('#field-path').focus()")
        self.browser.call("Input.insertText", text="/keys")
        self.cluster.ok("mkdir", "/a-refresh-keeps-what-was-typed")
        self.browser.wait_for("tr", "a-refresh-keeps")
        self.browser.press("Enter")
        self.browser.wait_for("tr", "found/")

    def test_every_page_fits_a_narrow_dark_window_and_loads_nothing_from_elsewhere(self) -> None:
        self.addCleanup(self.browser.resize, 1280, 900)
        self.addCleanup(self.browser.prefer, "light")
        self.browser.resize(380, 700)
        self.browser.prefer("dark")
        for page in PAGES:
            self.visit(page)
            self.browser.wait_for("#updated", "Updated")
            self.assertEqual(self.browser.evaluate("document.documentElement.scrollWidth"), 380, page)
            self.assertEqual(self.browser.evaluate("getComputedStyle(document.body).colorScheme"), "dark")
        self.assertEqual({urllib.parse.urlsplit(url).netloc for url in self.browser.requests if url.startswith("http")},
                         {urllib.parse.urlsplit(self.cluster.status()["webhdfs"]).netloc})


class Failures(BrowserTest):
    settings = {"gateways": 1, "master_heartbeat": "200ms", "master_suspect_after": "3s", "master_dead_after": "5s",
                "master_repair_grace": "0s", "master_safemode_extension": "0s"}

    def test_each_failure_appears_by_itself(self) -> None:
        self.cluster.ok("put", "-", "/file", stdin=b"content")
        eventually(lambda: self.cluster.run("fsck", "/").code == 0, "three replicas")
        victim = self.cluster.processes()["chunkserver-2"]["address"]
        self.visit("servers")
        self.browser.wait_for("tr", victim, "live")
        self.cluster.kill("chunkserver-2")
        self.browser.wait_for("tr", victim, "dead")
        self.go("Health", "Overview")
        self.browser.wait_for(".verdict", "Degraded", f"at {victim} is dead", "picket explain")
        self.go("Health", "Repair")
        self.browser.wait_for("tr", "/file", "2 of 3")

        self.cluster.kill("master")
        self.browser.wait_for("#banner", "The cluster cannot be reached", "master")
        self.cluster.up()
        self.browser.wait_for(".card", "Every chunk has its replicas")
        self.assertEqual(self.browser.texts("#banner"), [""])

        self.cluster.ok("server", "maintenance", victim)
        self.go("Machines", "Servers")
        self.browser.wait_for(".card", "Out of service", victim, "maintenance")
        self.browser.click("td a", victim)
        self.browser.wait_for("tr", self.cluster.data_dir("chunkserver-2"), "serving")

        self.cluster.ok("server", "recommission", victim)
        freeze(start_writer(self, "/open").pid)
        for number in (1, 2, 3):
            self.cluster.kill(f"chunkserver-{number}")
        self.cluster.ok("lease", "recover", "/open")
        self.go("Writing", "Writers")
        self.browser.wait_for("tr", "/open", "Lease recovery by user", "picket explain /open")
        self.browser.wait_for("#verdict", "Critical")

        self.cluster.kill("gateway-1", signal.SIGTERM)
        self.browser.wait_for("#banner", "which serves this page, does not answer")


class OnASecureCluster(BrowserTest, SecureTest):
    def test_picket_console_shows_what_its_user_may_see(self) -> None:
        ann, bob = self.user("ann"), self.user("bob")
        content = os.urandom(3 * MIB + 1)
        bob.ok("chmod", "700", "/user/bob")
        bob.ok("put", "-", "/user/bob/secret", stdin=b"x")
        ann.ok("put", "-", "/user/ann/file", stdin=content)
        link = start_console(self, ann)
        origin = link.partition("#")[0]
        self.browser.open(origin)
        self.browser.wait_for("#banner", "has not opened the console's one-time link")
        self.browser.open(link)
        self.browser.wait_for("#viewer", "Viewing as ann")
        self.assertEqual(self.browser.evaluate("location.href"), origin + "#/")
        self.go("Writing", "Fencing")
        self.browser.click("#grants")
        self.assertNotIn("bob", self.browser.wait_for(".card", "Events", "/user/ann/file"))
        self.browser.click("td a", "/user/ann/file")
        self.download(content)
        self.browser.open(origin + "?user.name=bob#/files?path=/user/bob")
        self.browser.wait_for(".problem", "'ann' on host 127.0.0.1 may not")


if __name__ == "__main__":
    main()
