"""A chunkserver that the master reaches, but whose name the writer cannot look up."""

import pathlib
import socket
import subprocess

from harness import CHUNKSERVER_PROGRAM, PICKET, ClusterTest, background, eventually, main

WITHOUT_NAMES = ("unshare", "--map-root-user", "--mount", "sh", "-ec",
                 'mount --bind /dev/null /etc/hosts; mount --bind "$0" /etc/nsswitch.conf; exec "$@"')


class UnknownName(ClusterTest):
    def advertise_by_name(self, server: str) -> None:
        directory, master = self.cluster.data_dir(server), self.cluster.processes()["master"]["address"]
        self.cluster.kill(server)
        with socket.create_server(("127.0.0.1", 0)) as free:
            port = free.getsockname()[1]
        self.enterContext(background(subprocess.Popen(
            [CHUNKSERVER_PROGRAM, "--dir", directory, "--master", master, "--listen", f"127.0.0.1:{port}",
             "--advertise", f"localhost:{port}", "--socket-dir", "none"], stderr=subprocess.DEVNULL)))
        eventually(lambda: f"localhost:{port}" in [each["address"] for each in self.cluster.report()["servers"]],
                   "it registers under its name")

    def test_the_writer_goes_on_without_it(self) -> None:
        services = pathlib.Path(self.scratch, "nsswitch.conf")
        services.write_text("passwd: files\ngroup: files\nhosts: files\n")
        probe = subprocess.run([*WITHOUT_NAMES, services, "true"], capture_output=True, text=True)
        if probe.returncode != 0:
            self.skipTest(probe.stderr.strip())
        self.cluster.ok("put", "-", "/log", stdin=b"first\n")
        # Only the primary gets the writer's connection, and that will be the server with the lowest ID.
        self.advertise_by_name(self.cluster.server_name(min(each["id"] for each in self.cluster.report()["servers"])))
        done = subprocess.run([*WITHOUT_NAMES, services, PICKET, "append", "-", "/log"], input=b"second\n",
                              env=self.cluster.environment, capture_output=True, timeout=300)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("cannot look up", self.cluster.log("master"))
        self.assertEqual(self.cluster.ok("cat", "/log").raw, b"first\nsecond\n")


if __name__ == "__main__":
    main()
