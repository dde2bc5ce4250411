"""The clients from conda-forge exchange files with each other and with Debian's."""

import conda_env
from clients import FsShell, PythonLibrary, Rclone, check_exchange, debian_clients
from gateway_cluster import CHUNK, JavaTest
from harness import main


class AllClients(JavaTest):
    settings = {"gateways": 3, "master_default_chunk_size": CHUNK}

    def test_every_client_reads_what_every_client_wrote(self) -> None:
        python = conda_env.program("python")
        check_exchange(self, {
            **debian_clients(self),
            "java-hdfs": FsShell(self.jvm, "hdfs://picket"),
            "java-webhdfs": FsShell(self.jvm, "webhdfs://picket"),
            "rclone": Rclone(conda_env.program("rclone"), self.hdfs),
            "fsspec": PythonLibrary(python, "fsspec", self.http),
            "python-hdfs": PythonLibrary(python, "python-hdfs", self.http),
        })


if __name__ == "__main__":
    conda_env.require()
    main()
