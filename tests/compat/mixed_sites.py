"""The part of tests/upgrade about S3, guards, mirrors and the metadata archive."""

import pathlib
import shutil
from typing import Any

import buckets
import guards
import objects
import protection
from fixtures import digest
from local_cluster import COMMAND_SECONDS_MAX, MASTER, Programs, expect
from sites import Sites


def _store(sites: Sites) -> dict[str, Any]:
    """Needs a running gateway."""
    record = {"buckets": buckets.store(sites)}
    guards.store(sites)
    protection.promote_mirror(sites)
    return record | {"s3": objects.store(sites), "protection": protection.begin(sites)}


def _check_and_use(sites: Sites, record: dict[str, Any]) -> None:
    """Needs a running gateway."""
    objects.check(sites, record["s3"])
    objects.use(sites, record["s3"])
    buckets.check(sites, record["buckets"])
    buckets.use(sites, record["buckets"])
    guards.check_and_use(sites)
    protection.check_mirror_roles(sites)
    protection.continue_mirror(sites, record["protection"])


def old_clients_during_an_upgrade(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """The new master publishes a PUT and an overwrite that the old one began. Then it is lost, and restored."""
    with Sites(directory, old) as sites:
        sites.found(old)
        with sites.gateway(old):
            record = _store(sites)
            s3 = sites.s3(record["s3"]["keys"]["ann"])
            for cluster, name in sites.servers()[:-1]:
                cluster.restart(name, new)
            sites.run("put", "-", "/overwritten", stdin=b"old")
            sites.run("chown", "ann:staff", "/overwritten")
            sites.run("chmod", "640", "/overwritten")
            overwrite = sites.spawn("put", "-f", "-", "/overwritten")
            objects.feed(sites, overwrite, "/overwritten")
            with objects.begin_put(sites, record["s3"]) as put:
                sites.restart(MASTER, new)
                response = s3.finish(put, objects.LAST_PART)
            expect((response.status, response.body), (200, b""), "the PUT that began before the upgrade")
            overwrite.communicate(objects.LAST_PART, COMMAND_SECONDS_MAX)
            expect(overwrite.returncode, 0, "the exit code of the overwrite that began before the upgrade")
            expect(sites.run("stat", "%u %g %a", "/overwritten"), b"ann staff 640\n", "the kept attributes")
            for path in (objects.INTERRUPTED, "/overwritten"):
                expect(digest(sites.run("cat", path)), digest(objects.large(path) + objects.LAST_PART), path)
            s3.call("DELETE", objects.INTERRUPTED)
            _check_and_use(sites, record)
        sites.stop(MASTER)
        shutil.rmtree(directory / MASTER)
        sites.start_from_archive(new)
        expect(sites.run("cat", "/bucket/replaced"), b"first", "an object from after the upgrade")
