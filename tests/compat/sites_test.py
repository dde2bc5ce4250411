"""Today's programs continue a release's buckets, access keys, uploads, metadata archive, guards, schedules and mirrors.

They run two hours after the fixture was made, so its certificates and uploads never age.
"""

import json
import shutil
import sys
import unittest

import buckets
import guards
import objects
import protection
from fixtures import HERE, unpack
from local_cluster import MASTER, Programs, eventually
from releases import BY_VERSION, RELEASES, Release
from s3_client import ANONYMOUS
from sites import CHUNKSERVERS, Sites

sys.path.append(str(HERE.parent / "fault"))

import own_network  # noqa: E402


class ReleasedFixture(unittest.TestCase):
    release: Release

    def setUp(self) -> None:
        """Starts all servers but the secure cluster's master."""
        directory = unpack(self, f"{self.release}-sites.tar.xz")
        self.manifest = json.loads((directory / "manifest.json").read_text())
        self.programs = Programs.under_test()
        self.sites = self.enterContext(Sites(directory, self.programs, buckets.SHORT_DAY))
        for cluster in (self.sites, self.sites.offsite):  # the second lies inside the first one's directory
            cluster.move(self.manifest["made"] + 2 * protection.SCHEDULE_SECONDS)
        for cluster, name in self.sites.servers()[:-1]:
            cluster.start(name, self.programs)
        self.sites.offsite.wait_until_serving()


class ReleasedSites(ReleasedFixture):
    def check_and_use(self, restored: bool = False) -> None:
        with self.sites.gateway(self.programs):
            objects.check(self.sites, self.manifest["s3"])
            objects.use(self.sites, self.manifest["s3"])
            if self.release.has("bucket settings"):
                buckets.check(self.sites, self.manifest["buckets"])
                buckets.use(self.sites, self.manifest["buckets"])
                buckets.check_expiry(self.sites, self.manifest["buckets"])
        if self.release.has("guards"):
            guards.check_and_use(self.sites, restored)
        if self.release.has("safe clock"):
            behind_seconds = self.sites.json("admin", "clock")["difference_ms"] / 1000
            self.assertAlmostEqual(behind_seconds, 2 * protection.SCHEDULE_SECONDS, delta=600)
            protection.hasten_schedules(self.sites, self.manifest["protection"]["scheduled"],
                                        self.manifest["named schedules"][1])
        if self.release.has("named schedules"):
            protection.check_named_schedules(self.sites, self.manifest["named schedules"])
        if self.release.has("mirror roles"):
            protection.check_mirror_roles(self.sites)
        if self.release.has("dormant settings"):
            protection.check_dormant_settings(self.sites)
        protection.check_schedule(self.sites, self.manifest["protection"])
        protection.continue_mirror(self.sites, self.manifest["protection"])

    def test_the_directories_open_and_an_older_archive_is_rewritten(self) -> None:
        bases = self.sites.archive_bases()
        self.sites.start(MASTER, self.programs)
        self.sites.wait_until_serving()
        self.check_and_use()
        if self.release.raised_format(self.sites.directory / MASTER):
            self.sites.wait_for_new_bases(bases)

    def test_the_master_is_restored_from_the_archive(self) -> None:
        shutil.rmtree(self.sites.directory / MASTER)
        self.sites.start_from_archive(self.programs)
        self.check_and_use(restored=True)


class FormatEight(ReleasedFixture):
    release = BY_VERSION["0.5.0"]

    def test_its_public_objects_are_found_and_can_be_closed(self) -> None:
        """The release's chmod did not end public reading, so that object must be found too."""
        self.sites.start(MASTER, self.programs)
        self.sites.wait_until_serving()
        by_policy, *by_acl = public = (*buckets.PUBLIC, buckets.NARROWED)

        def found(*test: str) -> list[str]:
            return self.sites.run("find", "/site", "/listed", "-type", "f", *test).decode().split()
        self.assertCountEqual(found("-public-by", "acl"), by_acl)
        self.assertEqual(found("-public-by", "policy"), [by_policy])
        with self.sites.gateway(self.programs):
            anybody = self.sites.s3(ANONYMOUS)
            self.assertEqual({anybody.attempt("GET", path).status for path in public}, {200})
            self.sites.run("chmod", "600", *public)
            self.assertEqual({anybody.attempt("GET", path).status for path in public}, {403})
        self.assertEqual(found("-public"), [])

    def test_its_trash_stays_when_later_deletions_yield_to_a_full_cluster(self) -> None:
        """Format 8 does not say who has deleted an entry."""
        self.sites.start(MASTER, self.programs)
        self.sites.wait_until_serving()
        self.assertEqual(self.release.raised_format(self.sites.directory / MASTER), 9)

        def trashed(path: str) -> list[str]:
            listed = self.sites.json("trash", "ls", f"--user={buckets.OWNER}")["entries"]
            return [entry["path"] for entry in listed if entry["trashed_from"] == path]
        later = buckets.PRIVATE[0]
        with self.sites.gateway(self.programs):
            self.sites.s3(self.manifest["buckets"]["keys"]["owner"]).call("DELETE", later)
        self.assertTrue(trashed(later))
        for name in CHUNKSERVERS:
            self.sites.stop(name)
            self.sites.start(name, self.programs, "--capacity=1B")
        eventually(lambda: not trashed(later), "the later deletion has left the trash")
        for path in (buckets.DELETED, buckets.REMOVED):
            entry, = trashed(path)
            self.assertEqual(self.sites.run("cat", entry), f"content of {path}".encode())


def load_tests(loader: unittest.TestLoader, *_: object) -> unittest.TestSuite:
    cases = (type(f"Sites_{release}", (ReleasedSites,), {"release": release})
             for release in RELEASES if release.has("sites"))
    return unittest.TestSuite(map(loader.loadTestsFromTestCase, (*cases, FormatEight)))


if __name__ == "__main__":
    own_network.enter()  # a restore also calls the addresses that the fixture's servers had
    unittest.main(verbosity=2)
