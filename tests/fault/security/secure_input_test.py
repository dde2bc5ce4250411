"""Invitations, PEM files, secrets and lists in the forms in which people paste and save them."""

import json
import os
import pathlib
import quopri
import subprocess
import tempfile
import textwrap
from typing import Any, Callable

from harness import CHUNKSERVER_PROGRAM, EXIT_USAGE, PICKET, Result, background, main
from security.operator_ca import TOOL_FAILED, Ca, master_tool, openssl
from security.secure_case import QUICK, SecureTest


def wrapped(text: str, between: str, width: int = 70) -> str:
    return between.join(textwrap.wrap(text, width))


def mail(text: str) -> str:
    return "Hi,\n\nit begins with picket-invitation1. Here:\n\n> " + wrapped(text, "\n> ") + "\n\nRegards\n-- \nBob"


SAVED: dict[str, Callable[[str], bytes]] = {
    "byte order mark": lambda text: text.encode("utf-8-sig"),
    "PowerShell": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "indented": lambda text: textwrap.indent(text, "    ").rstrip().encode(),
}
PASTED: dict[str, Callable[[str], str]] = {
    "quotes": '"{}"'.format,
    "typographic quotes": "\u201c{}\u201d".format,
    "backticks": "`{}`".format,
    "code block": "```text\n{}\n```\n".format,
    "sentence": "Use {} before noon.".format,
    "assignment": "export INVITATION='{}'".format,
    "narrow reply": lambda text: wrapped(text, "\r\n> > ", 10),
    "continuation lines": lambda text: wrapped(text, "\\\n"),
    "invisible breaks": lambda text: wrapped(text, "\u200b\u00ad"),
    "HTML": lambda text: "<p>" + wrapped(text, "<br>&gt; ") + "</p>",
    "JSON": lambda text: json.dumps({"invitation": wrapped(text, "\n"), "role": "user"}),
    "quoted-printable": lambda text: quopri.encodestring(text.encode()).decode(),
    "long thread": lambda text: "earlier text\n" * 5000 + mail(text) * 2,
}


class Input(SecureTest):
    chunkservers = 1
    settings: dict[str, Any] = {**QUICK, "master_default_replication": 1}

    def invite(self) -> str:
        return str(self.cluster.ok("user", "add", "ann").out.strip())

    def new_path(self) -> str:
        return os.path.join(tempfile.mkdtemp(dir=self.scratch), "new")

    def init_master(self, ca: str, stdin: bytes = b"") -> Result:
        return master_tool("init", "--secure", "--dir", self.new_path(), "--ca", ca, stdin=stdin)

    def init_chunkserver(self, *options: str, stdin: bytes = b"") -> Result:
        done = subprocess.run([CHUNKSERVER_PROGRAM, "init", "--dir", self.new_path(), *options], input=stdin,
                              capture_output=True, timeout=180)
        return Result(done, done.stdout, done.stderr)

    def test_a_file_that_gets_an_invitation_becomes_private(self) -> None:
        saved = pathlib.Path(self.new_path())
        with saved.open("w") as output:
            saved.chmod(0o664)
            subprocess.run([PICKET, "user", "add", "ann"], env=self.cluster.environment, stdout=output, check=True,
                           timeout=180)
        self.assertEqual(saved.stat().st_mode & 0o777, 0o600)
        self.stranger().ok("login", str(saved))

    def test_invitations(self) -> None:
        ann = self.stranger()
        for name in (*SAVED, *PASTED):
            with self.subTest(name):
                text = self.invite()
                ann.ok("login", stdin=SAVED[name](text) if name in SAVED else PASTED[name](text).encode())
        joined = self.init_chunkserver("--join", "-", stdin=mail(self.cluster.ok("server", "invite").out).encode())
        self.assertEqual(joined.code, 0, joined)
        text = self.invite()
        for bad, cause in ((text + "\n" + self.invite(), "2 different"), (mail(text[:99] + text[100:]), "incomplete"),
                           ("picket-invitation1.AAAA" * 40_000, "incomplete"), ("", "not an invitation")):
            self.refused(ann.run("login", stdin=bad.encode()), cause, code=EXIT_USAGE)

    def test_a_mail_pasted_into_a_terminal_leaves_nothing_for_the_shell(self) -> None:
        keyboard, terminal = os.openpty()
        for fd in (keyboard, terminal):
            self.addCleanup(os.close, fd)
        os.write(keyboard, mail(self.invite()).encode())
        with background(self.stranger().start("login", stdin=terminal)) as login:
            _, err = login.communicate(timeout=180)
            self.assertEqual(login.returncode, 0, err)
        os.write(keyboard, b"\n")
        self.assertEqual(os.read(terminal, 100), b"\n")

    def test_saved_files(self) -> None:
        ca = Ca("ca", Ca("root"))
        secret = pathlib.Path(self.cluster.data_dir("master"), "cluster.secret").read_text()
        for name, save in SAVED.items():
            with self.subTest(name):
                for result in (self.init_master("/dev/stdin", save(ca.pem)),
                               self.init_chunkserver("--secret", "/dev/stdin", stdin=save(secret))):
                    self.assertEqual(result.code, 0, result)
                bob = self.user("bob")
                for file in pathlib.Path(bob.credentials).iterdir():
                    file.write_bytes(save(file.read_text()))
                self.assertEqual(bob.ok("whoami", "--json").json["name"], "bob")
        pasted = "```toml\r" + textwrap.indent(secret, "> ").replace(" ", "\u00a0").replace("\n", "\r") + "```"
        self.assertEqual(self.init_chunkserver("--secret", "/dev/stdin", stdin=pasted.encode()).code, 0)
        for text in (ca.chain.rstrip() + ca.key, ca.pem.replace("\n", " "), json.dumps(ca.pem)):
            self.assertEqual(self.init_master("/dev/stdin", text.encode()).code, 0)

    def test_huge_files_devices_and_directories_are_refused(self) -> None:
        huge = pathlib.Path(self.new_path())
        huge.touch(0o600)
        os.truncate(huge, 64 << 30)
        for path, cause in ((str(huge), "the limit of"), ("/dev/zero", "the limit of"), (self.scratch, "a directory")):
            with self.subTest(path):
                self.refused(self.init_master(path), cause, code=TOOL_FAILED)
                self.refused(self.init_chunkserver("--secret", path), cause, code=TOOL_FAILED)
                self.refused(self.init_chunkserver("--join", path), "1 MiB", code=TOOL_FAILED)
                link = pathlib.Path(self.cluster.data_dir("master"), "security", "next-authority.pem")
                link.symlink_to(path)
                rotated = self.cluster.run("admin", "security", "rotate-ca")
                link.unlink()
                self.refused(rotated, cause, code=EXIT_USAGE)
                directory = self.enrol("carl")
                for name in ("masters", "ca.pem", "identity.pem"):
                    os.unlink(f"{directory}/{name}")
                    os.symlink(path, f"{directory}/{name}")
                    self.refused(self.stranger(PICKET_CREDENTIALS=directory).run("ls", "/"), name, cause)
        self.refused(self.stranger().run("login", str(huge)), "limit of 1 MiB", code=EXIT_USAGE)

    def test_lists(self) -> None:
        dora = self.user("dora", "--groups", '"Domain Users", dev ,')
        master = self.cluster.status()["master"]
        pathlib.Path(dora.home, ".config/picket/client.toml").write_text(f'master = ["{master}"]\n')
        self.assertEqual(dora.ok("whoami", "--json").json["groups"], ["Domain Users", "dev"])
        dora.ok("--master", f" {master} {master},\r\n", "ls", "/")
        self.cluster.ok("user", "add", "node", "--role=host", "--acts-for=a, b\nc", "--names=node; 127.0.0.1 [::1]")
        node, = self.cluster.ok("user", "ls", "node", "--json").json["users"]
        self.assertEqual((node["acts_for"], node["names"]), (["a", "b", "c"], ["node", "127.0.0.1", "::1"]))

    def test_a_mistyped_address_is_refused(self) -> None:
        add = ("user", "add", "typo", "--role=host", "--acts-for=a")
        for name in ("10.0.0.300", "10.0.1", "10.0.0.1.5", "10.0.0.1000", "a..example", ".example", "a.example.",
                     "a-.example", "a" * 64 + ".example", "fe80::1::2"):
            self.refused(self.cluster.run(*add, f"--names=ok,{name}"), "not a host name", code=EXIT_USAGE)
        self.cluster.ok(*add, "--names=10.0.0.255,3com.example,node_1,10.0.0.300.example,fe80::1")

    def test_arrays_of_groups_and_names_with_stray_spaces(self) -> None:
        for groups in ("a;b", "[a, b]", '["a", "b"]'):
            self.cluster.ok("user", "add", "eve", "--groups", groups)
            self.assertEqual(self.cluster.ok("user", "ls", "eve", "--json").json["users"][0]["groups"], ["a", "b"])
        self.refused(self.cluster.run("user", "add", "eve "), "white space", code=EXIT_USAGE)

    def test_serials_as_openssl_prints_them(self) -> None:
        for spell in (str, lambda line: line[7:], lambda line: "0x" + line[7:], lambda line: wrapped(line[7:], ":", 2)):
            fay = self.user("fay")
            line = openssl("x509", "-noout", "-serial", "-in", f"{fay.credentials}/identity.pem").strip()
            for bad in ("", "0", "-1", line[:-1]):
                self.cluster.run("user", "revoke", "fay", "--serial", bad, code=EXIT_USAGE)
            fay.ok("ls", "/")
            self.cluster.ok("user", "revoke", "fay", "--serial", spell(line))
            self.refused(fay.run("ls", "/"), "revoked")


if __name__ == "__main__":
    main()
