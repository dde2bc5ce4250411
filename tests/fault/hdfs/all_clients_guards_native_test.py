"""One guard through all eight interfaces, on a secure group: only the lock's present holder changes anything."""

import os
import pathlib
import subprocess
import tempfile
from collections.abc import Callable
from typing import Any

import conda_env
import hadoop
import native_jar
import recipes
from group.group_case import require_etcd
from harness import COMMAND_SECONDS_MAX, MASTER_PROGRAM, PICKET, background, freeze
from mount.mount_case import Mount, main
from security.secure_case import Person, SecureCluster, SecureTest

BUILD = pathlib.Path(MASTER_PROGRAM).parents[1]
PAGE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/fencing-jobs.md")
EXIT_FENCED = 5
NAMES_BOTH = r"(?=.*/team/out)(?=.*/team/lock)"
# How each interface refuses a client without a token, and the old holder.
REFUSALS = {
    "cli": (NAMES_BOTH + "exit 5: .*picket lock", "exit 5: .*STALE_LOCK"),
    "cpp": (NAMES_BOTH + ".*fenced: .*inherit_locks", "fenced: STALE_LOCK"),
    "python": (NAMES_BOTH + ".*FencedError", "FencedError"),
    "mount": ("Permission denied", "Permission denied|Stale file handle"),
    "hdfs": (NAMES_BOTH + ".*AccessControlException", "lock|[tT]oken"),
    "webhdfs": (NAMES_BOTH + ".*403", "403"),
    "native": (NAMES_BOTH + ".*AccessControlException", "no longer held"),
    "s3": (NAMES_BOTH + ".*AccessDenied", "StaleSequencer|InvalidAccessKeyId"),
}
PYTHON = """import picket, sys
client, path = picket.Client(connect_timeout=60), sys.argv[1]
client.write_bytes(path, sys.argv[2].encode()) if sys.argv[2] else client.remove(path)"""
BOTO = """import boto3, json, sys
key, (_, bucket, name) = json.loads(sys.argv[3]), sys.argv[1].split("/", 2)
s3 = boto3.client("s3", key["region"], endpoint_url=sys.argv[4], verify=key["ca_file"],
                  aws_access_key_id=key["access_key_id"], aws_secret_access_key=key["secret_access_key"])
s3.put_object(Bucket=bucket, Key=name, Body=sys.argv[2]) if sys.argv[2] else s3.delete_object(Bucket=bucket, Key=name)
"""


class Refused(Exception):
    pass


def run(who: Person, *command: str, stdin: str = "", **variables: str) -> None:
    environment = {name: value for name, value in who.environment.items()
                   if not name.startswith("AWS_") and not name.lower().endswith("_proxy")}
    environment.update(variables, AWS_EC2_METADATA_DISABLED="true",
                       PATH=f"{os.path.dirname(PICKET)}:{environment['PATH']}")
    done = subprocess.run(command, env=environment, input=stdin, text=True, capture_output=True,
                          timeout=COMMAND_SECONDS_MAX)
    if done.returncode != 0:
        raise Refused(f"exit {done.returncode}: {done.stdout} {done.stderr}")


def run_python(who: Person, program: str, *arguments: str) -> None:
    built = BUILD / "client/python"
    run(who, (built / "interpreter").read_text(), "-B", "-c", program, *arguments, PYTHONPATH=str(built / "site"))


class Job:
    """A user's clients. The method of each interface writes `text` to `path`, or deletes it if there is no text."""

    def __init__(self, test: SecureTest, who: Person) -> None:
        self.who, self.status = who, test.cluster.status()
        fence = who.variables.get("PICKET_FENCE", "")
        fenced = ["--fenced"] if fence else []
        work = tempfile.mkdtemp(dir=test.scratch)
        self.key = who.ok("s3", "key", "create", "--json", *fenced).out
        self.token = who.ok("token", "create", "--url", *fenced).out.strip()
        who.ok("token", "create", "--out", f"{work}/token", *fenced)
        who.ok("gateway", "config", "--auth=token", "--dir", work)
        jvm = test.enterContext(hadoop.Jvm(work, variables={"PICKET_FENCE": fence}, more=(native_jar.JAR,),
                                           flags=(f"-Djava.security.krb5.conf={work}/krb5.conf",)))
        self.hdfs = self.through(jvm.file_system("hdfs://picket", jvm.user("job", f"{work}/token")))
        self.native = self.through(jvm.file_system(f"picket://{self.status['master'].split(',')[0]}",
                                                   settings={"fs.picket.credentials": who.credentials}))
        self.mounted = Mount(test.scratch, who)
        test.addCleanup(self.mounted.abort)
        self.mounted.mount(*(["--fence", fence] if fence else []))

    @staticmethod
    def through(files: hadoop.JavaObject) -> Callable[[str, str], None]:
        def change(path: str, text: str) -> None:
            if not text:
                files.delete(path, False)
                return
            stream = files.create(path)
            stream.write(text.encode())
            stream.close()
        return change

    def cli(self, path: str, text: str) -> None:
        run(self.who, PICKET, *(["put", "-f", "-"] if text else ["rm"]), path, stdin=text)

    def cpp(self, path: str, text: str) -> None:
        run(self.who, str(BUILD / "tests/fault/library-job"), "put" if text else "remove", path, text)

    def python(self, path: str, text: str) -> None:
        run_python(self.who, PYTHON, path, text)

    def mount(self, path: str, text: str) -> None:
        run(self.who, "tee" if text else "rm", str(self.mounted / path[1:]), stdin=text)

    def webhdfs(self, path: str, text: str) -> None:
        url = f"{self.status['webhdfs']}/webhdfs/v1{path}?delegation={self.token}&op="
        request = ["-XPUT", "-d", text, url + "CREATE&overwrite=true"] if text else ["-XDELETE", url + "DELETE"]
        run(self.who, "curl", "-sSL", "--fail-with-body", "--cacert", f"{self.who.credentials}/ca.pem", *request)

    def s3(self, path: str, text: str) -> None:
        python = str(conda_env.DATA_TOOLS.find() / "bin/python")
        run(self.who, python, "-c", BOTO, path, text, self.key, self.status["s3"])


class SecureGroup(SecureCluster):
    def __init__(self, directory: str, chunkservers: int, **settings: Any) -> None:
        super().__init__(directory, chunkservers, **settings)
        self.settings.append("--masters=2")


class Guards(SecureTest):
    cluster_class = SecureGroup
    settings = {**SecureTest.settings, "gateways": 1}

    def take_lock(self, who: Person) -> int:
        """Gives the user the environment of a job, and returns the process that renews its lock."""
        holder = self.enterContext(background(who.start(
            "lock", "--wait=3m", "--ttl=40s", "--lock-delay=1ms", "/team/lock", "--",
            "sh", "-c", 'echo "$PICKET_FENCE"; cat', stdin=subprocess.PIPE)))
        who.variables["PICKET_FENCE"] = holder.stdout.readline().decode().strip()
        if not who.variables["PICKET_FENCE"]:
            self.fail(holder.stderr.read())
        return int(holder.pid)

    def content(self) -> dict[str, str]:
        copy = pathlib.Path(tempfile.mkdtemp(dir=self.scratch), "copy")
        self.cluster.ok("get", "/team/out", str(copy))
        return {file.name: file.read_text() for file in copy.iterdir()}

    def succeeds(self, job: Job, text: str) -> None:
        for name in REFUSALS:
            getattr(job, name)(f"/team/out/{name}", text)
        self.assertEqual(self.content(), dict.fromkeys(REFUSALS, text) if text else {})

    def changes_nothing(self, job: Job, was_holder: bool) -> None:
        before = self.content()
        for name, refusals in REFUSALS.items():
            for path, text in ((name, "stale"), (name, ""), ("created", "stale")):
                with self.subTest(name, was_holder=was_holder, path=path, text=text):
                    with self.assertRaisesRegex((Refused, hadoop.JavaError), "(?s)" + refusals[was_holder]):
                        getattr(job, name)(f"/team/out/{path}", text)
        self.assertEqual(self.content(), before)

    def test_only_the_present_holder_changes_anything(self) -> None:
        ann, bob, eve = self.user("ann"), self.user("bob"), self.user("eve")
        self.cluster.ok("mkdir", "/team")
        self.cluster.ok("setfacl", "-m", "other::rwx,default:group::rwx,default:other::rwx", "/team")
        ann.ok("mkdir", "/team/out")
        ann.ok("guard", "set", "--lock", "/team/lock", "/team/out")
        holder = self.take_lock(ann)
        old = Job(self, ann)
        self.succeeds(old, "old")
        ann.ok("chmod", "666", "/team/out/*")
        freeze(holder)
        self.changes_nothing(Job(self, eve), was_holder=False)
        self.take_lock(bob)
        new = Job(self, bob)
        self.succeeds(new, "new")
        self.changes_nothing(old, was_holder=True)
        self.succeeds(new, "")

    def test_the_recipes_for_a_shell_and_for_python(self) -> None:
        kim = self.user("kim")
        self.cluster.ok("mkdir", "/data", "/locks")
        self.cluster.ok("chown", "kim", "/data", "/locks")
        first_block = PAGE.read_text().split("```")[1].removeprefix("sh")
        for script in (first_block, *(recipes.recipe("A shell script", index, PAGE) for index in (0, 1))):
            run(kim, "sh", "-ec", script)
        run_python(kim, recipes.recipe("Python", 0, PAGE))
        kim.ok("stat", "/data/out/report", "/data/out/done")
        self.assertEqual(kim.ok("cat", "/data/out/result").out, "42\n")
        self.cluster.run("--no-fence", "rm", "/data/out/report", code=EXIT_FENCED)


if __name__ == "__main__":
    native_jar.require()
    require_etcd()
    main()
