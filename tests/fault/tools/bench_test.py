"""bench/run as a command, and the verdicts of the benchmarks on figures that are made up. No time is judged."""

import json
import os
import pathlib
import runpy
import signal
import subprocess
import sys
import tempfile
import unittest
from xml.etree import ElementTree

from harness import EXIT_INTERRUPTED, MASTER_PROGRAM, eventually, main

BENCH = pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "bench"
sys.path.insert(0, str(BENCH))

import comparisons  # noqa: E402
import hadoop_times  # noqa: E402
import repair  # noqa: E402
import report  # noqa: E402
import rows  # noqa: E402
import tls  # noqa: E402


class Run(unittest.TestCase):
    def setUp(self):
        self.dir = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))

    def bench(self, *words, **environment):
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent)}
        return subprocess.run([sys.executable, BENCH / "run", "--dir=.", "--chart=chart", *words], cwd=self.dir,
                              env=os.environ | built | environment, capture_output=True, text=True)

    def test_figures_and_chart_are_all_that_it_leaves(self):
        done = self.bench("--only=lost_chunk", "--only=mkdir_64", "--rounds=1", "--patience=2", "--json=figures", "--check")
        self.assertEqual(sorted(os.listdir(self.dir)), ["chart", "figures"], done.stderr)
        results = json.loads((self.dir / "figures").read_text())["results"]
        self.assertEqual([result["name"] for result in results], ["raw_leveldb_put_batched_64", "mkdir_batched_64", "lost_chunk"])
        self.assertAlmostEqual(results[1]["rate_ratio"], results[1]["operations_per_s"] / results[0]["operations_per_s"])
        self.assertEqual((done.returncode, [result["targets"] for result in results]), (0, [[], [], []]))
        self.assertIn("target", "".join(ElementTree.parse(self.dir / "chart").getroot().itertext()))

    def test_the_load_runs_as_an_ordinary_user(self):
        script = """if True:
            import programs, sys, tls
            for level in (None, "encrypt"):
                with tls.LevelCluster(sys.argv[1], "ann", level) as cluster:
                    programs.load(cluster, "mkdir", "--path", "/allowed", "--operations", 1)
                    cluster.run("mkdir", "/closed")
                    try:
                        programs.load(cluster, "mkdir", "--path", "/closed", "--operations", 1)
                    except RuntimeError as error:
                        print(error)"""
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent), "PYTHONPATH": str(BENCH)}
        done = subprocess.run([sys.executable, "-B", "-c", script, self.dir],
                              env=os.environ | built, capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stdout.count("PERMISSION_DENIED")), (0, 2), done)

    def test_the_tree_rows_run_as_an_ordinary_user(self):
        script = """if True:
            import pathlib, programs, sys, trees
            top = pathlib.Path(sys.argv[1])
            with trees.Cluster(programs.PICKET, top, 3) as cluster:
                trees._round(cluster, trees.make_tree(top / "tree", 20), top)
                print(cluster.run("stat", "%u", "/tree", "/copy").decode())"""
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent), "PYTHONPATH": str(BENCH)}
        done = subprocess.run([sys.executable, "-B", "-c", script, self.dir],
                              env=os.environ | built, capture_output=True, text=True)
        if "no user namespaces" in done.stdout:
            self.skipTest("unshare cannot create a user namespace")
        self.assertEqual((done.returncode, done.stdout.split()), (0, ["nobody", "nobody"]), done)

    def test_the_gateway_rows_are_skipped_with_the_reason_without_micromamba(self):
        done = self.bench("--only=gateway", "--check", "--json=figures", PATH=str(self.dir), PICKET_CONDA_ENV="")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("Skipped: the gateway rows, because micromamba is not on the PATH", done.stdout)
        self.assertEqual(list(json.loads((self.dir / "figures").read_text())["skipped"]), ["gateway"])

    def test_the_rows_of_a_group_are_skipped_with_the_reason_without_etcd(self):
        done = self.bench("--only=failover", "--check", "--json=figures", PATH=str(self.dir), PICKET_ETCD_PROGRAM="")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("Skipped: the failover rows, because etcd is not on the PATH", done.stdout)
        self.assertEqual(self.bench("--soak=1", PATH=str(self.dir), PICKET_ETCD_PROGRAM="").returncode, 2)

    def test_a_signal_while_its_cluster_starts_leaves_nothing(self):
        def uses_directory(process):
            try:
                return os.fsencode(self.dir) in (process / "cmdline").read_bytes()
            except OSError:  # it has ended
                return False
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent)}
        for number in (signal.SIGTERM, signal.SIGINT):
            with subprocess.Popen([sys.executable, BENCH / "run", "--dir=.", "--only=mkdir_1", "--rounds=1000"], cwd=self.dir,
                                  env=os.environ | built, stdout=subprocess.DEVNULL, start_new_session=True) as run:
                try:
                    eventually(lambda: list(self.dir.glob("*/*/cluster/data/master/LOCK")), "its master has started")
                finally:
                    os.killpg(run.pid, number)
            self.assertEqual((run.returncode, os.listdir(self.dir)), (EXIT_INTERRUPTED, []))
            self.assertEqual(list(filter(uses_directory, pathlib.Path("/proc").glob("[0-9]*"))), [])

    @unittest.skipUnless(os.geteuid() == 0 and os.path.exists("/dev/fuse"), "it needs root and FUSE")
    def test_the_rows_of_a_volume_run_and_leave_only_their_figures(self):
        if subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "true"]).returncode != 0:
            self.skipTest("unshare cannot create namespaces")
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent)}
        done = subprocess.run([sys.executable, BENCH / "volumes", "--dir=.", "--tiny", "--only=growth", "--json=figures"],
                              cwd=self.dir, env=os.environ | built, capture_output=True, text=True)
        self.assertEqual((done.returncode, os.listdir(self.dir)), (0, ["figures"]), done.stderr)
        results = json.loads((self.dir / "figures").read_text())["results"]
        self.assertEqual({result["name"].removesuffix("_cpu") for result in results if result["missed"] is not None},
                         {"grow_ftruncate", "grow_fallocate", "far_write"})

    @unittest.skipUnless(os.geteuid() == 0 and os.path.exists("/dev/fuse"), "it needs root and FUSE")
    def test_the_rows_of_name_leases_run(self):
        if subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "true"]).returncode != 0:
            self.skipTest("unshare cannot create namespaces")
        built = {"PICKET_BUILD_DIR": str(pathlib.Path(MASTER_PROGRAM).parent.parent)}
        done = subprocess.run([sys.executable, BENCH / "names", "--dir=.", "--tiny", "--rounds=1", "--json=figures"],
                              cwd=self.dir, env=os.environ | built, capture_output=True, text=True)
        self.assertEqual((done.returncode, os.listdir(self.dir)), (0, ["figures"]), done.stderr)
        self.assertEqual(set(json.loads((self.dir / "figures").read_text())["figures"]),
                         {"stat_again", "put", "rename", "rename_steady", "rename_ls_l", "first_wait_ms",
                          "first_wait_ls_l_ms"})

    @unittest.skipUnless(os.geteuid() == 0, "it needs root")
    def test_the_rows_of_local_reads_run(self):
        if subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "true"]).returncode != 0:
            self.skipTest("unshare cannot create namespaces")
        build = str(pathlib.Path(MASTER_PROGRAM).parent.parent)
        done = subprocess.run([sys.executable, BENCH / "local", "--dir=.", "--tiny", "--rounds=1", "--only=reads",
                               "--json=figures"], cwd=self.dir,
                              env=os.environ | {"PICKET_BUILD_DIR": build}, capture_output=True, text=True)
        self.assertEqual((done.returncode, os.listdir(self.dir)), (0, ["figures"]), done.stderr)
        moved = json.loads((self.dir / "figures").read_text())["results"][-1]
        self.assertEqual(moved["name"], "read_random_4k_bytes")
        self.assertGreater(moved["remote"], 1)

    def test_two_builds_are_compared_row_by_row(self):
        build = str(pathlib.Path(MASTER_PROGRAM).parent.parent)
        done = subprocess.run([sys.executable, BENCH / "compare", build, "--dir=.", "--only=mkdir_1", "--rounds=1",
                               "--json=figures"], cwd=self.dir, env=os.environ | {"PICKET_BUILD_DIR": build},
                              capture_output=True, text=True)
        self.assertEqual((done.returncode, os.listdir(self.dir)), (0, ["figures"]), done.stderr)
        [row] = json.loads((self.dir / "figures").read_text())["results"]
        self.assertEqual((row["name"], len(row["ratios"])), ("mkdir_1", 2))

    def test_what_is_wrong_is_said_before_anything_is_measured(self):
        for wrong in ("--json=nowhere/figures", "--chart=.", "--rounds=0", "--dir=nowhere", "--only=nothing", "--soak=0",
                      "--soak=nan", "--etcd-members=2", "--chunks=0", "--only=soak"):
            done = self.bench(wrong)
            self.assertEqual((done.returncode, done.stdout), (2, ""), wrong)


class Verdicts(unittest.TestCase):
    def test_a_row_is_held_to_both_of_its_targets(self):
        def missed(cpu, seconds):
            return report.summarize(rows.BULK[0], {"write_r3": [{"bytes": 1, "cpu_s": cpu, "seconds": seconds}],
                                                   "loopback": [{"bytes": 1, "cpu_s": 1, "seconds": 1}]})["missed"]
        self.assertEqual([missed(6.9, 5.8), missed(7.1, 5.8), missed(6.9, 6)], [False, True, True])

    def test_every_run_counts_however_disturbed(self):
        row = next(row for row in rows.SMALL if row.name == "mkdir_1")

        def runs(*rates):
            return [{"operations": rate, "seconds": 1, "cpu_s": 1, "stolen": 0.2 if rate < 3000 else 0} for rate in rates]
        result = report.summarize(row, {row.name: runs(1000, *[2000] * 5, *[4000] * 5), row.baseline: runs(7000, 8000, 9000)})
        self.assertEqual([result[key] for key in ("runs", "operations_per_s", "operations_per_s_range", "rate_ratio")],
                         [11, 2000, [1000, 4000], 0.25])
        event = report.summarize_event("event", "", {"alone_us": [900, 200, 300]})
        self.assertEqual((event["alone_us"], event["alone_us_range"]), (300, [200, 900]))

    def test_every_target_is_a_ratio_so_a_slow_machine_misses_none(self):
        def results(slowness):
            run = {"bytes": 1e9, "operations": 1e6, "cpu_s": slowness, "seconds": slowness, "p99_us": slowness}
            runs = {row.name: [run] for row in (*rows.BASELINES, *rows.BULK, *rows.SMALL)}
            return [report.summarize(row, runs) for row in (*rows.BULK, *rows.SMALL)]
        slow = results(1e9)
        self.assertEqual([result["name"] for result in slow if result["missed"]], [])
        self.assertEqual({target["figure"] for result in slow for target in result["targets"]}, {"cpu_ratio", "speed_ratio", "rate_ratio"})
        self.assertIn("write_r3, CPU", report.chart(slow))

    def test_a_small_row_is_held_to_its_share_of_the_baseline(self):
        row = next(row for row in rows.SMALL if row.name == "mkdir_1")

        def missed(rate):
            return report.summarize(row, {row.name: [{"operations": rate, "seconds": 1, "cpu_s": 1}],
                                          row.baseline: [{"operations": 3000, "seconds": 1}]})["missed"]
        self.assertEqual([missed(1010), missed(990)], [False, True])

    def test_a_gateway_row_is_the_ratio_of_the_median_cpu_times(self):
        def result(row, *cpu):
            work = {"bytes": 1 << 30, "operations": 1000, "seconds": 1}
            java = [work | {"cpu_s": each, "cpu_s_by_role": {"jvm": each / 2, "gateway": each / 4}} for each in cpu]
            return report.summarize_gateway(row, java, [work | {"cpu_s": each} for each in (1, 2, 9)])
        results = [result(rows.GATEWAY[0], 1, 4, 50), result(rows.GATEWAY[-1], 1, 11, 50)]
        self.assertEqual([(round(each["cpu_ratio"], 6), each["missed"]) for each in results], [(2, False), (5.5, True)])
        self.assertRegex(report.table([], results, {"cpus": 2, "busy": 0, "stolen": 0, "load": 0}),
                         r"hdfs_stat_8 +11000 us \(1000..50000\) +2000 us .* 5.50 x +≤ 5 +MISSED +50% +25%")

    def test_a_hadoop_row_has_a_target_for_the_native_file_system(self):
        def runs(seconds):
            roles = dict.fromkeys(("jvm", "gateway", "chunkserver", "master"), 1)
            return [{"seconds": seconds, "cpu_s": 4, "cpu_s_by_role": roles}]
        row = hadoop_times.ROWS[hadoop_times.ROW_NAMES.index("hadoop_hflush_1k")]
        results = [hadoop_times.summarize(row, runs(6), runs(native)) for native in (1, 3)]
        self.assertEqual([result["missed"] for result in results], [False, True])
        self.assertRegex(report.table([], results, {"cpus": 2, "busy": 0, "stolen": 0, "load": 0}),
                         r"3.000 s +2.00 x +≥ 3 +MISSED")
        self.assertIn("hadoop_hflush_1k, picket://", report.chart(results))

    def test_a_failover_is_held_to_its_share_of_the_lease_and_a_soak_to_none(self):
        results = [report.summarize_failover(rows.FAILOVER[0], 0, [1, median, 60], 2) for median in (2.9, 3.1)]
        results += [report.summarize_soak(600, failovers, 0) for failovers in (0, 1)]
        self.assertEqual([result["missed"] for result in results], [False, True, False, True])
        self.assertRegex(report.table([], results, {"cpus": 2, "busy": 0, "stolen": 0, "load": 0}),
                         r"failover_kill +3.10 s +1.00..60.00 +lease_duration 2 s +1.55 x +≤ 1.5 +MISSED")
        self.assertIn("soak, fail-overs", report.chart(results))

    def test_an_encrypted_write_may_cost_a_plain_one_and_three_hops_of_raw_tls(self):
        def missed(cpu):
            def runs(cpu_s, size=1):
                return [{"bytes": size, "operations": 1, "cpu_s": cpu_s, "seconds": 1}]
            even = {f"{kind}_{row.name}": runs(1) for kind in ("plain", "authenticate", "encrypt")
                    for row in (*rows.BULK, *rows.SMALL)}
            results = tls.summarize(even | {"loopback": runs(4, 4), "raw_tls": runs(16, 4), "raw_tls_file": runs(1),
                                            "encrypt_write_r3": runs(cpu)})
            self.assertIn("encrypt_stat_1, rate", report.chart(results))
            return [result["name"] for result in results if result["missed"]]
        self.assertEqual([missed(11.9), missed(12.1)], [[], ["encrypt_write_r3"]])

    def test_many_streams_are_held_to_their_share_of_one(self):
        def runs(cpu, seconds):
            return [{"bytes": 1, "cpu_s": each * cpu, "seconds": each * seconds} for each in (0.5, 1, 9)]

        def streams(cpu):
            return report.summarize(comparisons.MANY_STREAMS, {"write_64_streams": runs(cpu, 5), "write_1_stream": runs(1, 1)})
        self.assertEqual([streams(cpu)["missed"] for cpu in (1.29, 1.31)], [False, True])

    def test_the_repair_scan_is_held_to_the_time_of_the_reports(self):
        results = [repair.summarize([{"scan_s": each, "reports_s": 2} for each in (1, median, 60)], 1000) for median in (1.9, 2.2)]
        self.assertEqual([result["missed"] for result in results], [False, True])
        self.assertRegex(report.table([], results, {"cpus": 2, "busy": 0, "stolen": 0, "load": 0}),
                         r"repair_scan +2.20 s +1.00..60.00 +full reports 2.00 s +1.10 x +≤ 1 +MISSED")
        self.assertIn("repair_scan, time", report.chart(results))

    def test_rows_that_batch_say_so(self):
        names = [row.name for row in rows.SMALL]
        self.assertEqual([row.name for row in rows.SMALL if row.many and "batched" not in row.name], [])
        self.assertEqual([new for new in rows.RENAMED.values() if new not in names], [])

    def test_a_ratio_to_a_peer_is_the_median_of_all_pairs_with_their_range(self):
        peers = runpy.run_path(str(BENCH / "peers"))
        ratios = peers["compare"]([{"cpu_s": cpu, "seconds": 4} for cpu in (2, 18, 6)], [{"cpu_s": 2, "seconds": 2}] * 3)
        self.assertEqual(peers["ratio_cell"](ratios), "3.0 (1.0..9.0) x the CPU, 2.0 (2.0..2.0) x the time")

    def test_a_cliff_is_more_than_twice_the_step_before(self):
        cliffs = runpy.run_path(str(BENCH / "scaling"))["cliffs"]
        found, = cliffs({"stat": [(1, 0), (2, 0), (4.2, 0)]}, (1, 10, 100))
        self.assertIn("from 10 to 100", found)

    def test_peers_are_to_be_behind(self):
        misses = runpy.run_path(str(BENCH / "peers"))["misses"]

        def missed(row, cpu, time):
            return any(misses([{"name": "other", "figures": {row: {"cpu_ratio": cpu, "time_ratio": time}}}]))
        self.assertEqual([missed("write_r3", 3.1, 1.1), missed("write_r3", 2.9, 5), missed("list", 1.1, 1.1), missed("list", 5, 0.9)],
                         [False, True, False, True])
        self.assertTrue(any(misses([])), "nothing was compared")

    def test_a_volume_row_is_held_to_the_median_of_its_ratios_to_its_own_baseline(self):
        volumes = runpy.run_path(str(BENCH / "volumes"))

        def result(name, rounds):
            return volumes["summarize"](next(row for row in volumes["ROWS"] if row.name == name), rounds)

        def initdb(*seconds):
            return [{"initdb": each} for each in seconds]
        alone = {"volume": initdb(1, 2, 4), "MooseFS": initdb(9, 9, 9)}
        results = [result("initdb", alone | {"local disk": initdb(0.125, middle, 40)}) for middle in (0.75, 0.5)]
        results.append(result("initdb", alone))
        self.assertEqual([each["missed"] for each in results], [False, True, None])
        self.assertEqual(results[1]["speed_ratios"]["local disk"], {"median": 0.25, "range": [0.125, 10]})
        self.assertEqual(volumes["table"](results).count("MISSED"), 1)
        self.assertEqual([result("far_write", {"volume": [{"far_write": far, "near_write": 1}], "local disk": [{}]})["missed"]
                          for far in (1.9, 2.1)], [False, True])


if __name__ == "__main__":
    main()
