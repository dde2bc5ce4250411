"""The checks of tests/upgrade for S3, mirrors and the metadata archive, with programs of two builds."""

import pathlib
import shutil

import objects
import protection
from fixtures import digest
from local_cluster import COMMAND_SECONDS_MAX, MASTER, Programs, expect
from sites import Sites


def new_clients_of_old_servers(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    directory.mkdir()
    with Sites(directory, old) as sites:
        sites.found(old)
        with sites.gateway(old):
            stored = objects.store(sites)
        begun = protection.begin(sites)
        sites.client = sites.offsite.client = new
        with sites.gateway(new):
            objects.check(sites, stored)
            objects.use(sites, stored)
        protection.continue_mirror(sites, begun)


def old_clients_during_an_upgrade(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """The new master publishes a PUT and an overwrite that the old one began. Then it is lost."""
    directory.mkdir()
    with Sites(directory, old) as sites:
        sites.found(old)
        begun = protection.begin(sites)
        with sites.gateway(old):
            stored = objects.store(sites)
            s3 = sites.s3(stored["keys"]["ann"])
            for cluster, name in sites.servers()[:-1]:
                cluster.restart(name, new)
            sites.run("put", "-", "/overwritten", stdin=b"old")
            sites.run("chown", "ann:staff", "/overwritten")
            sites.run("chmod", "640", "/overwritten")
            overwrite = sites.spawn("put", "-f", "-", "/overwritten")
            objects.feed(sites, overwrite, "/overwritten")
            with objects.begin_put(sites, stored) as put:
                bases = sites.archive_bases()
                sites.restart(MASTER, new)
                response = s3.finish(put, objects.LAST_PART)
            expect((response.status, response.body), (200, b""), "the PUT that began before the upgrade")
            overwrite.communicate(objects.LAST_PART, COMMAND_SECONDS_MAX)
            expect(overwrite.returncode, 0, "the exit code of the overwrite that began before the upgrade")
            expect(sites.run("stat", "%u %g %a", "/overwritten"), b"ann staff 640\n", "the kept attributes")
            for path in (objects.INTERRUPTED, "/overwritten"):
                expect(digest(sites.run("cat", path)), digest(objects.large(path) + objects.LAST_PART), path)
            s3.call("DELETE", objects.INTERRUPTED)
            objects.check(sites, stored)
            objects.use(sites, stored)
        protection.continue_mirror(sites, begun)
        _lose_the_master(sites, old, new, bases)


def _lose_the_master(sites: Sites, old: Programs, new: Programs, old_bases: set[pathlib.Path]) -> None:
    """The release must not restore metadata of a newer format."""
    if raised := old.release().raised_format(sites.directory / MASTER):
        sites.wait_for_new_bases(old_bases)
    sites.stop(MASTER)
    shutil.rmtree(sites.directory / MASTER)
    if raised:
        refused = sites.restore(old)
        expect((refused.returncode != 0, "this release reads format" in refused.stderr), (True, True), repr(refused))
    sites.start_from_archive(new)
    expect(sites.run("cat", "/bucket/replaced"), b"first", "an object from after the upgrade")
