"""Importing this module restarts the test in the Python that has boto3, without the caller's AWS settings or proxy."""

import os
import sys

from hdfs import conda_env

RESTARTED = "PICKET_S3_TEST_RESTARTED"

if RESTARTED not in os.environ:
    conda_env.require()
    python = str(conda_env.DATA_TOOLS.find() / "bin/python")
    kept = {name: value for name, value in os.environ.items()
            if not name.startswith(("AWS_", "RCLONE_", "XDG_")) and not name.lower().endswith("_proxy")}
    os.execve(python, [python, *sys.orig_argv[1:]],
              {**kept, RESTARTED: "1", "HOME": "/nonexistent", "AWS_EC2_METADATA_DISABLED": "true"})
