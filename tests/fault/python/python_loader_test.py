"""A data loader whose forked workers share one client reads its dataset through a fail-over."""

import concurrent.futures
import multiprocessing
import random

from group.group_case import GroupCluster, require_etcd
from harness import main
from python_case import PythonTest

SAMPLES, WORKERS = 60, 3
FORK = multiprocessing.get_context("fork")
inherited = {}


def load(path):
    with inherited["client"].open(path, "rb") as file:
        return file.read()


class Loader(PythonTest):
    cluster_class = GroupCluster

    def test_every_sample_arrives(self):
        dataset = {f"{self.dir}/{number}": random.Random(number).randbytes(50_000) for number in range(SAMPLES)}
        self.client.write_many(dataset)
        paths, samples = list(dataset), list(dataset.values())
        inherited["client"] = self.client
        self.cluster.await_standbys()
        old_workers, new_workers = (self.enterContext(concurrent.futures.ProcessPoolExecutor(WORKERS, FORK))
                                    for _ in range(2))
        first_half = list(old_workers.map(load, paths[:SAMPLES // 2], timeout=120))

        active = self.cluster.active()
        self.cluster.kill(active)
        second_half = old_workers.map(load, paths[SAMPLES // 2:], timeout=120)
        next_epoch = new_workers.map(load, paths, timeout=120)  # these are forked during the election
        self.assertTrue([*first_half, *second_half] == list(next_epoch) == samples)
        self.assertNotEqual(self.cluster.active(), active)

        pickled = new_workers.submit(self.client.read_bytes, paths[0])
        self.assertTrue(pickled.result(120) == self.client.read_bytes(paths[0]) == samples[0])


if __name__ == "__main__":
    require_etcd()
    main()
