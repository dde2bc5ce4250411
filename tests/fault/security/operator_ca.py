"""CAs as an organisation issues them, made by the openssl command."""

import pathlib
import subprocess
import tempfile
import time
from typing import Optional

from harness import MASTER_PROGRAM, Result
from torture.group.pki import write_secret

DAY = 86400
TOOL_FAILED = 1  # the exit code of a server's subcommand
CONFIG = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
policy = names
x509_extensions = extensions
[names]
commonName = supplied
[extensions]
basicConstraints = critical,CA:TRUE
keyUsage = critical,keyCertSign
"""


def openssl(*arguments: str, cwd: Optional[str] = None, stdin: str = "") -> str:
    return subprocess.run(["openssl", *arguments], cwd=cwd, input=stdin, check=True, capture_output=True,
                          text=True).stdout


def master_tool(*arguments: str, stdin: bytes = b"") -> Result:
    done = subprocess.run([MASTER_PROGRAM, *arguments], input=stdin, capture_output=True, timeout=180)
    return Result(done, done.stdout, done.stderr)


class Ca:
    """`valid` is in seconds from now. `extension` is a line of openssl's configuration."""

    def __init__(self, name: str, parent: Optional["Ca"] = None, extension: str = "", key: str = "",
                 valid: tuple[int, int] = (-DAY, 30 * DAY), digest: str = "default") -> None:
        self.key: str = key or openssl("ecparam", "-genkey", "-name", "prime256v1")
        start, end = (time.strftime("%y%m%d%H%M%SZ", time.gmtime(time.time() + offset)) for offset in valid)
        with tempfile.TemporaryDirectory() as directory:
            for file, text in {"config": CONFIG + extension, "index": "", "key": self.key,
                               "signer": parent.pem if parent else self.key}.items():
                pathlib.Path(directory, file).write_text(text)
            openssl("req", "-new", "-key", "key", "-subj", f"/CN={name}", "-out", "request", cwd=directory)
            self.certificate = openssl(
                "ca", "-batch", "-notext", "-config", "config", "-in", "request", "-keyfile", "signer", "-md", digest,
                "-startdate", start, "-enddate", end, *(["-cert", "signer"] if parent else ["-selfsign"]),
                cwd=directory)
        self.chain: str = self.certificate + (parent.chain if parent else "")
        self.pem: str = self.key + self.chain

    def save(self, path: str) -> str:
        return write_secret(path, self.pem)
