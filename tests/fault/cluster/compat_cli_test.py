"""The script written against the last release keeps working: flags, output, JSON keys and exit codes."""

import os
import sys
import unittest

from harness import main

sys.path.insert(0, os.environ["PICKET_SOURCE_DIR"] + "/tests/compat")

import interface  # noqa: E402
from local_cluster import Programs  # noqa: E402
from secure_group import ETCD  # noqa: E402


class CommandLine(unittest.TestCase):
    def test_the_first_part_of_the_script_passes_without_security(self) -> None:
        self.assertIn("report", interface.run_script(Programs.under_test(), Programs.under_test(), secure=False))

    @unittest.skipUnless(ETCD, "etcd is not installed (Debian: etcd-server)")
    def test_the_script_passes_on_a_secure_group_and_finds_its_json_keys(self) -> None:
        self.assertEqual(interface.lost_json_keys(Programs.under_test(), Programs.under_test()), [])

    def test_every_released_option_and_configuration_key_exists(self) -> None:
        self.assertEqual(interface.lost_options(Programs.under_test()), [])

    def test_the_comparison_allows_new_keys_but_no_lost_key_or_changed_type(self) -> None:
        recorded = sorted(interface.key_types({"servers": [{"id": "a", "until": None}]}))

        def missing(**server: object) -> list[str]:
            return list(interface.missing_keys(recorded, interface.key_types({"servers": [server]})))
        self.assertEqual(missing(id="b", until="noon", host="new"), [])
        self.assertEqual(missing(id="b"), [".servers[].until:null"])
        self.assertEqual(missing(id=1, until=None), [".servers[].id:string"])


if __name__ == "__main__":
    main()
