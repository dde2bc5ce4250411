"""Calls of several programs on one mount overlap."""

import os
import signal

from harness import eventually, freeze
from mount.mount_case import QUICK, MountTest, free_port, main, metrics


class Parallel(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def test_lookups_in_one_directory_do_not_wait_for_each_other(self):
        port = free_port()
        mount = self.mount("-o", f"metrics=127.0.0.1:{port}")
        programs = [self.program(mount.path) for _ in range(3)]
        master = self.cluster.pid("master")
        freeze(master)
        try:
            for number, program in enumerate(programs):
                program.start(f"os.stat('missing{number}')")
            eventually(lambda: metrics(port)["picket_mount_requests_in_flight"] == 3, "all lookups reach the mount")
        finally:
            os.kill(master, signal.SIGCONT)
        self.assertEqual([program.outcome() for program in programs], [{"errno": "ENOENT"}] * 3)

    def test_threads_create_files_in_one_directory(self):
        mount = self.mount()
        program = self.program(mount.path)
        program("list(__import__('concurrent.futures').futures.ThreadPoolExecutor(8).map("
                "lambda n: __import__('pathlib').Path(n).write_text(n), map(str, range(100))))")
        other = self.mount()
        self.assertEqual({path.name: path.read_text() for path in other.path.iterdir()},
                         {str(number): str(number) for number in range(100)})


if __name__ == "__main__":
    main()
