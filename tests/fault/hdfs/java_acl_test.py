"""ACLs and groups with Hadoop's client, as ordinary users. Each of them is in a group of the same name."""

import conda_env
from gateway_cluster import SUPERUSER, JavaTest
from harness import main


class JavaAcls(JavaTest):
    def shell(self, url: str, user: str, line: str, code: int = 0) -> str:
        done = self.jvm.shell("-fs", url, *line.split(), user=user, stdin=b"data")
        self.assertEqual(done.code, code, f"{line}: {done.err}")
        return done.out + done.err

    def directory(self, path: str, owner: str, mode: str) -> str:
        for command in (("mkdir",), ("chown", owner), ("chmod", mode)):
            self.cluster.ok(*command, path)
        return path

    def test_the_directorys_group_reads_what_others_write(self) -> None:
        for number, url in enumerate((self.hdfs, self.webhdfs)):
            top = self.directory(f"/logs-{number}", "history:history", "1777")
            for line in (f"-mkdir {top}/app", f"-put - {top}/app/log", f"-chmod -R 770 {top}/app"):
                self.shell(url, "ann", line)
            self.assertEqual(self.shell(url, "history", f"-cat {top}/app/log"), "data")
            self.shell(url, "bob", f"-cat {top}/app/log", 1)

    def test_a_default_acl_shares_new_files_despite_the_umask(self) -> None:
        for number, url in enumerate((self.hdfs, self.webhdfs)):
            top = self.directory(f"/team-{number}", "ann:carl", "700")
            for line in (f"-setfacl -m user:bob:r-x,default:user:bob:rwx {top}", f"-mkdir -p {top}/a/b",
                         f"-put - {top}/a/b/f"):
                self.shell(url, "ann", line)
            self.shell(url, "bob", f"-appendToFile - {top}/a/b/f")
            self.shell(url, "bob", f"-touchz {top}/a/own")
            self.assertIn("change its ACL", self.shell(url, "bob", f"-setfacl -b {top}/a", 1))
            self.shell(url, "carl", f"-ls {top}", 1)
            self.assertIn("Invalid ACL", self.shell(url, "ann", f"-setfacl -x mask:: {top}", 1))
            for listing in (self.shell(url, "bob", f"-ls {top}/a/b"), self.cluster.ok("ls", f"{top}/a/b").out):
                self.assertIn("-rw-rw----+  3 ann carl", listing)

    def test_each_change_does_what_picket_dfs_does(self) -> None:
        urls = {"/rpc": self.hdfs, "/web": self.webhdfs}
        for top in (*urls, "/cli"):
            self.shell(self.hdfs, "ann", f"-touchz {self.directory(top, 'ann:ann', '1750')}/f")
        for change in ("-R -m user:bob:rwx,group:x:r--,mask::r-x,default:group:x:rw-", "-R -x user:bob", "-k",
                       "--set user::rwx,group::---,other::--x,default:other::r--", "-R -b"):
            self.cluster.ok("dfs", "-setfacl", *change.split(), "/cli")
            expected = self.cluster.ok("dfs", "-getfacl", "-R", "/cli").out
            for top, url in urls.items():
                self.shell(url, "ann", f"-setfacl {change} {top}")
                self.assertEqual(self.shell(url, "ann", f"-getfacl -R {top}").replace(top, "/cli"), expected, change)

    def test_inotify_has_the_entries(self) -> None:
        top = self.directory("/watched", "ann", "700")
        stream = self.jvm.file_system(self.hdfs, SUPERUSER).getInotifyEventStream()
        self.shell(self.hdfs, "ann", f"-setfacl -m user:bob:r-- {top}")
        event, = stream.take().getEvents()
        self.assertEqual((event.getPath(), event.getMetadataType()), (top, "ACLS"))
        self.assertEqual([entry.toString() for entry in event.getAcls()],
                         ["user::rwx", "user:bob:r--", "group::---", "mask::r--", "other::---"])


if __name__ == "__main__":
    conda_env.require()
    main()
