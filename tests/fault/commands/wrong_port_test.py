"""Another port of the cluster, given as the master's."""

from urllib.parse import urlsplit

from harness import EXIT_UNAVAILABLE, ClusterTest, main


class WrongPort(ClusterTest):
    chunkservers = 1
    settings = {"gateways": 1}

    def test_the_error_says_what_the_port_is_and_what_to_do(self) -> None:
        status = self.cluster.status()
        for url, cause in ((status["hdfs"], "a gateway's port"), (status["webhdfs"], "an HTTP port")):
            with self.subTest(url):
                address = urlsplit(url).netloc
                result = self.cluster.run("--master", address, "ls", "/", code=EXIT_UNAVAILABLE)
                self.one_line(result, address, cause, "--master")
                self.assertEqual(result.err.splitlines()[-1].count(address), 1, result)


if __name__ == "__main__":
    main()
