"""The examples of docs/python.md, and the tools that reach the cluster through Client.s3_options."""

import contextlib
import io
import os
import re

from harness import main
from hdfs import conda_env
from python_case import HERE, PythonTest
from security.secure_case import SecureCluster

conda_env.require()
conda_env.DATA_TOOLS.find()

import deltalake  # noqa: E402
import polars  # noqa: E402


class S3Cases:
    settings = PythonTest.settings | {"gateways": 1}

    def test_s3_options_end_with_their_lock(self):
        frame = polars.DataFrame({"n": [1]})
        writes = (lambda: frame.write_parquet("s3://bucket/file", storage_options=options),
                  lambda: deltalake.write_deltalake("s3://bucket/table", frame, mode="append", storage_options=options))
        self.client.mkdir("/bucket")
        self.client.set_guard("/bucket", lock=self.path)
        with self.client.lock(self.path) as held:
            options = held.s3_options()
            for write in writes:
                write()
        self.client.clear_guard("/bucket")
        frame = polars.DataFrame({"n": [2]})
        for write in writes:
            self.assertRaisesRegex(Exception, "403", write)
        options = self.client.s3_options("deltalake")
        self.assertEqual(polars.read_parquet("s3://bucket/file", storage_options=options).item(), 1)
        self.assertEqual(deltalake.DeltaTable("s3://bucket/table", storage_options=options).version(), 0)
        self.assertEqual(self.client.s3_options("pyiceberg")["s3.endpoint"], options["aws_endpoint_url"])
        self.assertRaisesRegex(ValueError, "use one of polars", self.client.s3_options, "other")


class Plain(S3Cases, PythonTest):
    def test_the_manuals_examples_print_what_it_says(self):
        manual = (HERE.parents[2] / "docs/python.md").read_text()
        examples = re.findall(r"```python\n([^`]*)```\n\nIt prints:\n\n```\n([^`]*)```", manual)
        self.assertEqual(len(examples), manual.count("```python") - 1, "process_cases.py runs only the first")
        for program, output in examples:
            with self.subTest(output), contextlib.redirect_stdout(io.StringIO()) as printed:
                exec(program, {})
                self.assertEqual(printed.getvalue(), output)


class Secure(S3Cases, PythonTest):
    cluster_class = SecureCluster

    def setUp(self):
        super().setUp()
        os.environ["SSL_CERT_FILE"] = f"{self.cluster.status()['credentials']}/ca.pem"


if __name__ == "__main__":
    main()
