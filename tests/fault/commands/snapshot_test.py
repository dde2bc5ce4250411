"""Snapshots: a tree is read as it was while its files change, and nothing in it is changed."""

from harness import (EXIT_CONFLICT, EXIT_NOT_FOUND, EXIT_USAGE, KIB, ClusterTest, eventually, main)

EXIT_PERMISSION = 4


class Snapshots(ClusterTest):
    chunkservers = 2
    settings = {"master_default_replication": "2", "master_heartbeat": "200ms", "master_suspect_after": "2s",
                "master_dead_after": "4s", "master_safemode_extension": "0s"}

    def cat(self, path):
        return self.cluster.ok("cat", path).raw

    def test_a_tree_is_restored_exactly(self):
        ok = self.cluster.ok
        ok("mkdir", "-p", "/r/t")
        ok("put", "-", "/r/t/f", stdin=b"old")
        ok("ln", "/r/t/f", "/r/t/g")
        ok("ln", "-s", "f", "/r/t/link")
        ok("setfacl", "-m", "user:bob:rw-", "/r/t/f")
        ok("setfacl", "-m", "default:group:staff:rwx", "/r/t")
        ok("setfattr", "-n", "user.a", "-v", "b", "/r/t/f")
        views = (["ls", "-R"], ["getfacl", "-R"], ["getfattr", "-R", "-d"])
        before = [ok(*view, "/r/t").out for view in views]
        ok("snapshot", "create", "/r", "s")
        self.addCleanup(ok, "snapshot", "rm", "/r", "s")
        ok("rm", "-r", "-skipTrash", "/r/t")
        self.assertIn("4 restored", ok("snapshot", "restore", "/r/t", "s").out)
        self.assertEqual([ok(*view, "/r/t").out for view in views], before)
        ok("appendToFile", "-", "/r/t/g", stdin=b" and new")
        self.assertEqual(self.cat("/r/t/f"), b"old and new")
        self.assertIn("--overwrite", self.cluster.run("snapshot", "restore", "/r/t", "s").err)
        self.assertEqual(self.cluster.run("snapshot", "restore", "/r/t", "other").code, EXIT_NOT_FOUND)
        ok("snapshot", "restore", "--overwrite", "/r/.snapshot/s/t")
        self.assertEqual([ok(*view, "/r/t").out for view in views], before)
        ok("snapshot", "restore", "--to", "/r/one", "/r/t/f", "s")
        self.assertEqual(self.cat("/r/one"), b"old")

    def test_a_tree_is_read_as_it_was(self):
        cluster = self.cluster
        content = bytes(range(256)) * (5 * KIB)  # a chunk and a quarter
        cluster.ok("mkdir", "-p", "/d/sub")
        for name in ("appended", "written", "cut", "deleted", "sub/moved"):
            cluster.ok("put", "--chunk-size", "1M", "-", f"/d/{name}", stdin=content)
        kept = cluster.ok("snapshot", "create", "/d", "monday").out.strip()
        self.assertEqual(kept, "/d/.snapshot/monday")

        cluster.ok("appendToFile", "-", "/d/appended", stdin=b"more")
        cluster.ok("write", "--offset", "100", "-", "/d/written", stdin=b"other")
        cluster.ok("truncate", "1000", "/d/cut")
        cluster.ok("rm", "-skipTrash", "/d/deleted")
        cluster.ok("mv", "/d/sub/moved", "/moved")
        cluster.ok("rm", "-r", "-skipTrash", "/d/sub")
        self.assertEqual(self.cat("/d/appended"), content + b"more")
        self.assertEqual(self.cat("/d/written"), content[:100] + b"other" + content[105:])
        self.assertEqual(self.cat("/d/cut"), content[:1000])
        for name in ("appended", "written", "cut", "deleted", "sub/moved"):
            self.assertEqual(self.cat(f"{kept}/{name}"), content, name)

        self.assertEqual(cluster.ok("ls", "-C", "/d").out.count(".snapshot"), 0)
        self.assertEqual(cluster.ok("fsck", kept).code, 0)
        cluster.ok("cp", f"{kept}/sub", "/restored")
        self.assertEqual(self.cat("/restored/moved"), content)
        self.assertEqual(cluster.ok("count", kept).out.split()[:2], ["2", "5"])

        cluster.kill("master")
        cluster.up()
        self.assertEqual(self.cat(f"{kept}/deleted"), content)

        for args in (("rm", f"{kept}/cut"), ("put", "-", f"{kept}/new"), ("mkdir", f"{kept}/new"),
                     ("appendToFile", "-", f"{kept}/cut"), ("chmod", "600", f"{kept}/cut"), ("mv", f"{kept}/cut", "/x")):
            refused = cluster.run(*args)
            self.assertEqual(refused.code, EXIT_PERMISSION, repr(refused))
            self.one_line(refused, "in a snapshot, which is read-only", "picket cp")
        self.assertEqual(cluster.run("rm", "-r", "/d").code, EXIT_CONFLICT)
        chunk = cluster.chunks(f"{kept}/deleted")[0]["id"]
        cluster.ok("snapshot", "rm", "/d", "monday")
        self.assertEqual(cluster.run("cat", f"{kept}/cut").code, EXIT_NOT_FOUND)
        eventually(lambda: cluster.ok("explain", chunk, "--json").json["state"] == "garbage", "the chunk is given back")
        cluster.ok("rm", "-r", "/d")

    def test_diff_and_rename(self):
        cluster = self.cluster
        cluster.ok("mkdir", "/diff")
        for name in ("a", "b", "c"):
            cluster.ok("put", "-", f"/diff/{name}", stdin=b"one")
        cluster.ok("snapshot", "create", "/diff", "first")
        cluster.ok("write", "--offset", "0", "-", "/diff/a", stdin=b"two")
        cluster.ok("mv", "/diff/b", "/diff/e")
        cluster.ok("rm", "/diff/c")
        cluster.ok("mkdir", "/diff/d")
        cluster.ok("snapshot", "rename", "/diff", "first", "second")
        cluster.ok("dfs", "-renameSnapshot", "/diff", "second", "old")
        self.assertEqual(cluster.ok("snapshot", "diff", "/diff", "old").out.splitlines(),
                         ["M\t./a", "M\t.", "R\t./b -> ./e", "-\t./c", "+\t./d"])
        self.assertIn({"change": "renamed", "path": "e", "target": "b", "directory": False},
                      cluster.ok("snapshot", "diff", "--json", "/diff", ".", "old").json["changes"])
        self.assertEqual(cluster.run("snapshot", "diff", "/diff", "first").code, EXIT_NOT_FOUND)
        self.assertEqual(cluster.run("snapshot", "rename", "/diff", "old").code, EXIT_USAGE)
        self.assertEqual(cluster.run("dfsadmin", "-disallowSnapshot", "/diff").code, EXIT_CONFLICT)

    def test_one_file_and_mistakes(self):
        cluster = self.cluster
        cluster.ok("put", "-", "/f", stdin=b"one")
        self.assertEqual(cluster.ok("snapshot", "create", "/f", "first").out, "/.snapshot/first/f\n")
        cluster.ok("put", "-f", "-", "/f", stdin=b"two")
        self.assertEqual(self.cat("/.snapshot/first/f"), b"one")
        taken = cluster.ok("snapshot", "ls", "--json").json["snapshots"]
        self.assertIn(("/f", "first", "/.snapshot/first/f"), [(s["path"], s["name"], s["content"]) for s in taken])
        self.assertEqual(cluster.run("snapshot", "create", "/f", "first").code, EXIT_CONFLICT)
        self.assertEqual(cluster.run("snapshot", "create", "/none").code, EXIT_NOT_FOUND)
        self.assertEqual(cluster.run("snapshot", "rm", "/f", "second").code, EXIT_NOT_FOUND)
        self.assertEqual(cluster.run("snapshot", "rm", "/f").code, EXIT_USAGE)
        self.assertEqual(cluster.run("snapshot").code, EXIT_USAGE)
        cluster.ok("snapshot", "rm", "/f", "first")


class CopyOnWriteWithAServerDown(ClusterTest):
    each = True
    chunkservers = 4
    # Neither failure detection nor repair helps in time.
    settings = {"master_default_replication": "2", "master_suspect_after": "5m", "master_dead_after": "10m"}

    def append_without_a_holder(self, path, kept):
        self.cluster.kill(self.cluster.server_name(self.cluster.chunks(path)[0]["replicas"][0]["server"]))
        self.cluster.ok("appendToFile", "-", path, stdin=b"two")
        self.assertEqual(self.cluster.ok("cat", path).out, "onetwo")
        self.assertEqual(self.cluster.ok("cat", kept).out, "one")

    def test_a_spare_server_copies_a_shared_chunk(self):
        self.cluster.ok("put", "-", "/f", stdin=b"one")
        self.cluster.ok("cp", "/f", "/g")
        self.assertEqual(self.cluster.chunks("/f")[0]["id"], self.cluster.chunks("/g")[0]["id"])
        self.append_without_a_holder("/f", "/g")

    def test_a_spare_server_copies_a_chunk_of_a_snapshot(self):
        self.cluster.ok("put", "-", "/s", stdin=b"one")
        self.append_without_a_holder("/s", self.cluster.ok("snapshot", "create", "/s", "before").out.strip())


if __name__ == "__main__":
    main()
