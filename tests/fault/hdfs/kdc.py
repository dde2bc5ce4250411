"""A Kerberos realm on loopback, from Debian's krb5-kdc, krb5-admin-server and krb5-user. It makes no DNS look-ups.

    with Kdc(directory) as kdc:
        settings = kdc.gateway_settings()
        subprocess.run(["klist"], env=kdc.login("ann"))

Run as `kdc.py DIRECTORY`, it leaves krb5.conf, gateway.keytab and ann.cache there, with tickets for the gateway.
It also leaves the two keytabs of SHARING, in which the same principals come in either order.
This module needs no cluster and does not import the test harness.
"""

import os
import pathlib
import shutil
import socket
import subprocess
import sys
import time

PATH = "/usr/sbin:/usr/bin:" + os.environ["PATH"]
SERVICES = ("nn/localhost", "HTTP/localhost")
SHARING = ("nn/shared", "HTTP/shared")  # have one key, like those of an account in Active Directory
SECONDS_MAX = 60
EXIT_SKIPPED = 77
CONFIG = """\
[libdefaults]
default_realm = {realm}
udp_preference_limit = 1
dns_lookup_kdc = false
dns_lookup_realm = false
dns_uri_lookup = false
dns_canonicalize_hostname = false
qualify_shortname = ""
rdns = false

[realms]
{realm} = {{
  kdc = 127.0.0.1:{port}
}}

[domain_realm]
localhost = {realm}
"""
KDC_CONFIG = """\
[realms]
{realm} = {{
  kdc_listen = 127.0.0.1:{port}
  kdc_tcp_listen = 127.0.0.1:{port}
  database_name = {directory}/principals
  key_stash_file = {directory}/stash
}}

[logging]
default = FILE:{directory}/log
"""


def missing() -> str | None:
    """Why there can be no KDC."""
    if all(shutil.which(program, path=PATH) for program in ("krb5kdc", "kadmin.local", "kinit")):
        return None
    return "MIT's KDC is not installed; see deploy/install-deps"


def require() -> None:
    """Exits so that ctest reports the test as skipped, unless there can be a KDC."""
    if reason := missing():
        print(f"SKIPPED: {reason}")
        sys.exit(EXIT_SKIPPED)


class Kdc:
    realm = "PICKET.TEST"

    def __init__(self, directory: pathlib.Path | str) -> None:
        self.directory = pathlib.Path(directory).resolve()
        self.config = self.directory / "krb5.conf"
        self.java_option = f"-Djava.security.krb5.conf={self.config}"
        self.environment = {"KRB5_CONFIG": str(self.config)}
        self._variables = {**self.environment, "PATH": PATH, "KRB5_KDC_PROFILE": f"{self.directory}/kdc.conf",
                           "KRB5CCNAME": f"FILE:{self.directory}/unused.cache"}
        self._principals: set[str] = set()
        self._process: subprocess.Popen[bytes] | None = None

    def __enter__(self) -> "Kdc":
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        with socket.create_server(("127.0.0.1", 0)) as probe:
            values = {"realm": self.realm, "port": probe.getsockname()[1], "directory": self.directory}
        self.config.write_text(CONFIG.format(**values))
        (self.directory / "kdc.conf").write_text(KDC_CONFIG.format(**values))
        self.run("kdb5_util", "create", "-s", "-P", os.urandom(16).hex())
        log = self.directory / "log"
        with open(log, "a") as output:
            self._process = subprocess.Popen(["krb5kdc", "-n"], env=self._variables, stdin=subprocess.DEVNULL,
                                             stdout=output, stderr=output)
        deadline = time.monotonic() + SECONDS_MAX
        while "commencing operation" not in log.read_text():
            if self._process.poll() is not None or time.monotonic() > deadline:
                self.stop()
                raise RuntimeError(f"krb5kdc did not start:\n{log.read_text()}")
            time.sleep(0.01)

    def stop(self) -> None:
        if self._process:
            self._process.kill()
            self._process.wait()

    def run(self, *command: str, **variables: str) -> None:
        done = subprocess.run(command, env={**self._variables, **variables}, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=SECONDS_MAX)
        if done.returncode != 0:
            raise RuntimeError(f"{' '.join(command)}: exit code {done.returncode}\n{done.stderr}")

    def keytab(self, *principals: str, new_keys: bool = False) -> pathlib.Path:
        """Creates the principals that do not exist. The same principals give the same file, replaced atomically."""
        for principal in sorted(set(principals) - self._principals):
            self.run("kadmin.local", "addprinc", "-randkey", principal)
            self._principals.add(principal)
        partial = self.directory / "partial"
        self.run("kadmin.local", "ktadd", "-k", str(partial), *([] if new_keys else ["-norandkey"]), *principals)
        return partial.replace(self.directory / ("+".join(principals).replace("/", "_") + ".keytab"))

    def add_with_one_key(self, *principals: str) -> None:
        """With that salt, a key depends only on the password and the realm."""
        password = os.urandom(16).hex()
        for principal in principals:
            self.run("kadmin.local", "addprinc", "-pw", password, "-e", "aes256-cts:onlyrealm", principal)
            self._principals.add(principal)

    def login(self, principal: str) -> dict[str, str]:
        """Runs kinit, which drops the principal's earlier tickets. Returns the environment of a client."""
        keytab = self.keytab(principal)
        variables = {**self.environment, "KRB5CCNAME": f"FILE:{keytab.with_suffix('.cache')}"}
        self.run("kinit", "-k", "-t", str(keytab), principal, **variables)
        return variables

    def gateway_settings(self) -> dict[str, str]:
        """For any gateway that clients reach as localhost."""
        return {"keytab": str(self.keytab(*SERVICES)), "kerberos_principal": f"{SERVICES[0]}@{self.realm}"}


if __name__ == "__main__":
    require()
    with Kdc(sys.argv[1]) as kdc:
        kdc.keytab(*SERVICES).rename(kdc.directory / "gateway.keytab")
        kdc.add_with_one_key(*SHARING)
        for order in SHARING, SHARING[::-1]:
            kdc.keytab(*order)
        kdc.run("kvno", *SERVICES, *SHARING, **kdc.login("ann"))
