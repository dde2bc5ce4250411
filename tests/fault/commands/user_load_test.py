"""`picket admin top` and `picket user limit`, with the accounts and limits that travel between the servers."""

import http.client
import socket
from typing import Any

from harness import EXIT_USAGE, ClusterTest, eventually, main


class UserLoad(ClusterTest):
    chunkservers = 1
    settings = {"gateways": 1, "master_heartbeat": "200ms", "master_min_write_replicas": "1"}

    def limit(self, *arguments: str, user: str = "eve") -> Any:
        rows = self.cluster.run("user", "limit", "--json", user, *arguments, code=0).json["limits"]
        return [(row["weight"], row["requests"], row["disk_percent"], row["streams"]) for row in rows]

    def rows_of_ann(self) -> dict[str, Any]:
        top = self.cluster.run("admin", "top", "--json", code=0).json
        return {place: row for place in ("master", "disks", "gateways") for row in top[place] if row["user"] == "ann"}

    def test_limits_are_changed_one_by_one(self) -> None:
        self.assertEqual(self.limit(), [])
        self.assertEqual(self.limit("--weight", "0.25", "--requests", "7"), [(0.25, 7, None, None)])
        self.assertEqual(self.limit("--requests", "0", "--disk-percent", "20%"), [(0.25, None, 20, None)])
        self.assertRegex(self.cluster.run("admin", "top").out, r"eve +0.25 +- +20 +-")
        self.assertEqual(self.limit("--clear", "--streams", "3"), [(None, None, None, 3)])
        self.limit("--clear")
        self.assertEqual(self.limit(), [])
        for wrong in ("--clear", "eve --weight 0", "eve --weight nan", "eve --disk-percent 101", "eve --requests -1"):
            self.cluster.run("user", "limit", *wrong.split(), code=EXIT_USAGE)

    def test_a_gateway_applies_the_cap_and_every_server_names_the_user(self) -> None:
        self.cluster.ok("chmod", "777", "/")
        self.limit("--streams", "1", user="ann")
        host, port = self.cluster.processes()["gateway-1"]["http"].rsplit(":", 1)
        url = "/webhdfs/v1/{}?op=CREATE&user.name=ann&overwrite=true&datanode=true"

        def upload() -> tuple[int, bytes]:
            connection = http.client.HTTPConnection(host, int(port), timeout=120)
            self.addCleanup(connection.close)
            connection.request("PUT", url.format("whole"), b"content")
            response = connection.getresponse()
            return response.status, response.read()

        def refused_beside_a_stalled_upload() -> bool:
            with socket.create_connection((host, int(port))) as stalled:
                target = url.format(stalled.getsockname()[1])
                stalled.sendall(f"PUT {target} HTTP/1.1\r\nHost: {host}\r\nContent-Length: 2\r\n\r\nx".encode())
                return b"is limited to 1 stream at" in upload()[1]

        eventually(lambda: upload()[0] == 201, "an upload succeeds")
        eventually(refused_beside_a_stalled_upload, "the cap is in force")
        eventually(lambda: len(self.rows_of_ann()) == 3, "all servers have reported")


if __name__ == "__main__":
    main()
