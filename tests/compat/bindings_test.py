"""Python and Java programs written against the releases pass with today's package, jar and servers."""

import unittest

import bindings
from local_cluster import Programs
from releases import RELEASES

WITH_BINDINGS = [release for release in RELEASES if release.has("bindings")]


class Bindings(unittest.TestCase):
    def test_the_python_program_for_each_release_passes(self) -> None:
        for release in WITH_BINDINGS:
            bindings.run_python(release, Programs.under_test(), Programs.under_test())

    @unittest.skipIf(bindings.java_skip_reason(), bindings.java_skip_reason())
    def test_the_java_program_for_each_release_passes(self) -> None:
        for release in WITH_BINDINGS:
            bindings.run_java(release, Programs.under_test(), Programs.under_test())


if __name__ == "__main__":
    unittest.main(verbosity=2)
