"""The Python and Java programs written against the last release pass with today's package, jar and servers."""

import unittest

import bindings
from local_cluster import Programs


class Bindings(unittest.TestCase):
    def test_the_python_program_passes(self) -> None:
        bindings.run_python(Programs.under_test(), Programs.under_test())

    @unittest.skipIf(bindings.java_skip_reason(), bindings.java_skip_reason())
    def test_the_java_program_passes(self) -> None:
        bindings.run_java(Programs.under_test(), Programs.under_test())


if __name__ == "__main__":
    unittest.main(verbosity=2)
