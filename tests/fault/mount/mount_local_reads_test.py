"""On a secure cluster, hosts read local replicas through descriptors, and users do not."""

import errno
import os
import pathlib
import random
import stat
from typing import Any

from harness import MIB
from mount.mount_case import QUICK, Mount, MountTest, as_user, main
from security.secure_case import SecureTest, tls_context, web
from torture import overrides

DATA = random.Random(1).randbytes(16 * MIB)


class LocalReads(MountTest, SecureTest):
    chunkservers = 1
    settings: dict[str, Any] = {**QUICK, **overrides.ONE_SERVER.settings, "gateways": 1}

    def setUp(self) -> None:
        super().setUp()
        self.name = self._testMethodName[5:30].replace("_", "-")
        self.monitor = tls_context(self.enrol(f"monitor-{self.name}", "--role=monitor"))
        self.path = f"{self.root}/file"
        self.cluster.ok("put", "-", self.path, stdin=DATA)

    def counter(self, name: str) -> float:
        _, page, _ = web(self.cluster.processes()["chunkserver-1"]["http"], "/metrics", self.monitor)
        lines = page.decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if line.startswith(name))

    def issued(self) -> float:
        return self.counter("picket_descriptors_issued_total")

    def shared_mount(self) -> Mount:
        for name in ("daemon", "bin"):
            self.cluster.run("user", "add", name)
        host = self.enrol(f"host-{self.name}", "--role=host", "--acts-for=daemon,bin", "--mount-only")
        return self.mount("-o", f"allow_other,credentials={host}", who=self.stranger())

    def test_a_user_gets_none(self) -> None:
        before = self.issued()
        self.assertTrue(self.user("ann").ok("cat", self.path).raw == DATA)
        self.assertEqual(self.issued(), before)

    def test_a_gateway_gets_one_for_each_user(self) -> None:
        gateway, target = self.cluster.processes()["gateway-1"]["http"], f"/webhdfs/v1{self.path}?op=OPEN&datanode=true"
        for name in ("bob", "eve"):
            tls, before = tls_context(self.user(name).credentials), self.issued()
            self.assertTrue(web(gateway, target, tls)[:2] == (200, DATA))
            self.assertGreater(self.issued(), before)
        self.cluster.ok("chmod", "600", self.path)
        self.assertEqual(web(gateway, target, tls)[0], 403)

    def test_a_mount_reads_for_each_user(self) -> None:
        mount = self.shared_mount()
        before = self.issued()
        for count, name in enumerate(("daemon", "bin"), 1):
            program = self.program(mount.path, **as_user(name))
            program("(f := os.open('file', os.O_RDONLY | os.O_DIRECT))")
            for offset in range(0, len(DATA), MIB + 4096):
                self.assertEqual(program(f"os.pread(f, 4096, {offset}).hex()"), DATA[offset:offset + 4096].hex())
            self.assertGreaterEqual(self.issued(), before + count)

    def test_the_descriptor_is_read_only_and_of_a_private_file(self) -> None:
        mount = self.shared_mount()
        program = self.program(mount.path, **as_user("daemon"))
        sent = self.counter("picket_rpc_sent_bytes_total")
        self.assertEqual(program("len(open('file', 'rb').read())"), len(DATA))
        self.assertLess(self.counter("picket_rpc_sent_bytes_total") - sent, len(DATA))
        held, = (link for link in pathlib.Path(f"/proc/{mount.pid}/fd").iterdir() if link.resolve().suffix == ".data")
        flags = int(pathlib.Path(f"/proc/{mount.pid}/fdinfo/{held.name}").read_text().split("flags:")[1].split()[0], 8)
        self.assertEqual(flags & (os.O_ACCMODE | os.O_CLOEXEC), os.O_RDONLY | os.O_CLOEXEC)
        self.assertEqual(stat.S_IMODE(held.stat().st_mode), 0o600)
        with held.open("rb") as replica:
            holder = self.program(pathlib.Path("/"), pass_fds=[replica.fileno()], **as_user("bin"))
            self.assertEqual(holder.errno(f"os.pwrite({replica.fileno()}, b'x', 0)"), errno.errorcode[errno.EBADF])
            self.assertEqual(holder.errno(f"open('/proc/self/fd/{replica.fileno()}', 'r+b')"), "EACCES")


if __name__ == "__main__":
    main()
