"""The shipped alert rules and dashboard, with promtool and with a real Prometheus that scrapes a real cluster."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import unittest
import urllib.parse
from typing import Any

from group.group_case import EXIT_SKIPPED, GroupCluster, require_etcd
from harness import ClusterTest, background, eventually, main
from security.secure_case import SecureTest, web

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])
RULES = SOURCE / "deploy/monitoring/alerts.yml"
RULE_TESTS = pathlib.Path(__file__).with_name("alerts_test.yml")
DASHBOARD = (SOURCE / "deploy/monitoring/dashboard.json").read_text()
SELECTOR = re.compile(r"\b(?:up|picket_\w+|process_\w+)\b(?:\{[^}]*\})?")


class Rules(unittest.TestCase):
    def test_promtool_accepts_the_rules_and_their_tests_pass(self) -> None:
        for command in (["check", "rules", "--lint-fatal", str(RULES)], ["test", "rules", str(RULE_TESTS)]):
            done = subprocess.run(["promtool", *command], capture_output=True, text=True)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class OneListOfChecks(ClusterTest):
    chunkservers = 1

    def setUp(self) -> None:
        super().setUp()
        self.checks = self.cluster.run("cluster", "status", "--json").json["checks"]

    def test_every_alert_is_tested_and_documented(self) -> None:
        alerts = set(re.findall(r"- alert: (\w+)", RULES.read_text()))
        of_checks = {check["alert"] for check in self.checks}
        self.assertEqual(set(re.findall(r'alertname="(\w+)"', RULE_TESTS.read_text())) | of_checks, alerts)
        manual = (SOURCE / "docs/operations/status.md").read_text()
        self.assertEqual(set(re.findall(r"\| `(Picket\w+)`", manual)), alerts)
        self.assertEqual(re.findall(r"^\| `([a-z0-9_]+)` \| (\w+) \|.*`(Picket\w+)`", manual, re.M),
                         [(check["name"], check["severity"], check["alert"]) for check in self.checks])

    def test_the_alerts_have_the_remedies_of_the_checks(self) -> None:
        self.assertEqual(re.findall(r'check="(\w+)".*?remedy: (.*?)\n +action: Run `(.*?)`', RULES.read_text(), re.S),
                         [(check["name"], check["remedy"], check["command"]) for check in self.checks])

    def test_each_check_raises_its_own_alert_and_no_other(self) -> None:
        names = [check["name"] for check in self.checks]
        series = [{"series": f'picket_check_failures{{job="picket-{failing}", check="{name}"}}',
                   "values": f"{int(name == failing)}x13"} for failing in names for name in names]
        firing = [{"labels": '{{job="picket-{name}", alertname="{alert}", severity="{severity}"}}'.format(**check),
                   "value": 1} for check in self.checks]
        file = pathlib.Path(self.scratch, "checks.yml")
        file.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "5m", "tests": [{
            "interval": "5m", "input_series": series, "promql_expr_test": [{
                "expr": 'count by (job, alertname, severity) (ALERTS{alertstate="firing"})', "eval_time": "1h",
                "exp_samples": firing}]}]}))
        done = subprocess.run(["promtool", "test", "rules", file], capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class CompleteCluster(GroupCluster):
    """Has every part that exports metrics of its own: a group, a gateway and TLS."""

    def __init__(self, directory: str, chunkservers: int, **settings: Any) -> None:
        super().__init__(directory, chunkservers, masters=2, gateways=1, **settings)
        self.settings.append("--secure")


class Scraped(SecureTest):
    cluster_class = CompleteCluster

    def start_prometheus(self, targets: list[str]) -> None:
        monitor = self.enrol("prometheus", "--role", "monitor")
        identity = f"{monitor}/identity.pem"
        config, log = pathlib.Path(self.scratch, "prometheus.yml"), pathlib.Path(self.scratch, "prometheus.log")
        config.write_text(json.dumps({"rule_files": [str(RULES)], "scrape_configs": [{
            "job_name": "picket", "scheme": "https", "scrape_interval": "2s", "static_configs": [{"targets": targets}],
            "tls_config": {"ca_file": f"{monitor}/ca.pem", "cert_file": identity, "key_file": identity}}]}))
        self.enterContext(background(subprocess.Popen(
            ["prometheus", f"--config.file={config}", f"--storage.tsdb.path={self.scratch}/tsdb",
             "--web.listen-address=127.0.0.1:0"], stderr=self.enterContext(log.open("w")))))
        self.address = eventually(lambda: re.search(r'"Listening on" address=(\S+)\n', log.read_text()),
                                  "Prometheus listens", 180)[1]
        eventually(lambda: web(self.address, "/-/ready")[0] == 200, "Prometheus is ready", 180)

    def api(self, path: str, **arguments: str) -> Any:
        status, body, _ = web(self.address, f"/api/v1/{path}?{urllib.parse.urlencode(arguments)}")
        self.assertEqual(status, 200, (arguments, body))
        return json.loads(body)["data"]

    def test_every_selector_matches_and_every_panel_has_data(self) -> None:
        targets = [facts["http"] for facts in self.cluster.processes().values() if facts["role"] != "etcd"]
        self.start_prometheus(targets)
        rules = [rule["query"] for group in self.api("rules")["groups"] for rule in group["rules"]]
        self.assertEqual(len(rules), RULES.read_text().count("- alert:"))
        dashboard = DASHBOARD.replace("$job", "picket").replace("$__rate_interval", "5m")
        panels = [target["expr"] for panel in json.loads(dashboard)["panels"] for target in panel.get("targets", [])]
        self.assertEqual(len(panels), DASHBOARD.count('"expr"'))
        empty = {*panels, *(selector for query in rules + panels for selector in SELECTOR.findall(query)),
                 "picket_build_info",  # the dashboard's list of clusters
                 f"count(picket_healthy) == {len(targets)}"}

        def all_answered() -> bool:
            # Some series appear only after their first event, and a fail-over resets the master's.
            self.cluster.run("put", "-f", "-", "/file", stdin=b"content")
            self.cluster.run("cat", "/file")
            self.cluster.run("stat", "/absent")
            empty.difference_update([query for query in empty if self.api("query", query=query)["result"]])
            return not empty

        try:
            eventually(all_answered, "every query has a result", 180)
        except AssertionError:
            errors = [target["lastError"] for target in self.api("targets")["activeTargets"]]
            print("no result:", *sorted(empty), "scrape errors:", *errors, sep="\n")
            raise


if __name__ == "__main__":
    require_etcd()
    if not (shutil.which("promtool") and shutil.which("prometheus")):
        print("SKIPPED: prometheus and promtool are not installed (Debian: prometheus)")
        sys.exit(EXIT_SKIPPED)
    main()
