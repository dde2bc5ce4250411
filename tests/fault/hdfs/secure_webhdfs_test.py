"""WebHDFS with tokens, redirect tickets and SPNEGO, and the gateway's Kerberos settings."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import select
import time
import urllib.parse
from typing import Any

import kdc
from clients import run
from harness import GATEWAY_PROGRAM, eventually, main
from kerberos_case import KerberosTest
from recipes import recipe
from security.secure_case import tls_context, web

MAX_CONNECTIONS = 16
HOME = "/?op=GETHOMEDIRECTORY"


class SecureWebHdfs(KerberosTest):
    settings: dict[str, Any] = {**KerberosTest.settings, "gateway_max_connections": MAX_CONNECTIONS}

    def curl(self, target: str, *options: str, user: str = "", gateway: int = 0) -> str:
        """The status and the body. With `user`, by Kerberos."""
        login = self.tickets[user] if user else {}
        output: str = run("curl", "-sS", "--cacert", f"{self.home}/ca.pem", "-w", "%{http_code}", *options,
                          *(("--negotiate", "-u", ":") if user else ()),
                          f"https://{self.address('http', gateway)}/webhdfs/v1{target}", **login).stdout.decode()
        return f"{output[-3:]} {output[:-3]}"

    def json_of(self, answer: str) -> Any:
        self.assertEqual(answer[:3], "200", answer)
        return json.loads(answer[4:])

    def connect(self) -> http.client.HTTPSConnection:
        tls = tls_context(str(self.home), "")
        return self.enterContext(
            contextlib.closing(http.client.HTTPSConnection(self.gateways[0]["http"], timeout=60, context=tls)))

    def test_the_recipes_for_curl(self) -> None:
        self.assertEqual(self.shell(recipe("curl", 1), TOKEN=self.token), "hello\n")
        self.assertIn("hello.txt", self.shell(recipe("curl with Kerberos"), **self.tickets["ann"]))

    def test_cancelling_a_users_tokens_ends_an_upload(self) -> None:
        self.cluster.ok("mkdir", "/bob")
        self.cluster.ok("chown", "bob", "/bob")
        redirect = self.json_of(self.curl("/bob/endless?op=CREATE&noredirect=true", "-XPUT", user="bob"))["Location"]
        url, upload = urllib.parse.urlsplit(redirect), self.connect()
        upload.request("PUT", f"{url.path}?{url.query}", bytes(2 << 20), {"Content-Length": str(1 << 30)})
        self.assertFalse(select.select([upload.sock], [], [], 0.5)[0], "the upload was refused at once")
        self.cluster.ok("token", "cancel", "--user", "bob")
        for _ in range(300):
            upload.send(b"x")
            if select.select([upload.sock], [], [], 0.2)[0]:
                break
        self.assertIn(b"was cancelled", upload.getresponse().read())

    def test_spnego_names_the_user(self) -> None:
        self.assertRegex(self.curl(HOME + "&user.name=ann", "-i"), "(?s)^401 .*WWW-Authenticate: Negotiate\r.*kinit")
        for user in self.people:
            self.assertEqual(self.json_of(self.curl(HOME + "&user.name=root", user=user)), {"Path": f"/user/{user}"})
        self.assertRegex(self.curl(HOME, "--basic", user="ann"), "^200", "curl waits for the challenge")
        upload = self.make_file("upload", 3 << 20)
        self.assertRegex(self.curl("/user/ann/big?op=CREATE", "-LT", upload, user="ann"), "^201")
        self.same_content(upload, "/user/ann/big")
        self.assertRegex(self.curl("/user/ann/big?op=OPEN&user.name=ann", user="bob"), "^403 .*Permission denied")

        self.tickets["eve"] = self.kdc.login("eve")
        self.assertRegex(self.curl(HOME, user="eve"), "^403 .*eve")
        self.assertIn("as 'eve@PICKET.TEST' failed", self.gateway_logs())
        for token in ("!", "YQ==", base64.b64encode(b"NTLMSSP\0\1\0\0\0").decode()):
            self.assertRegex(self.curl(HOME, "-H", f"Authorization: Negotiate {token}"), "^403 .*kinit")

    def test_only_a_proxy_user_acts_for_others(self) -> None:
        listing = "/user/ann?op=LISTSTATUS&doas=ann"
        for user, answer in (("hive", "^200"), ("bob", "^403 .*AuthorizationException")):
            self.assertRegex(self.curl(listing, user=user), answer)
            self.assertRegex(self.curl(listing, "--cert", f"{self.people[user].credentials}/identity.pem"), answer)
        self.assertRegex(self.curl(HOME + "&doas=bob", user="hive"), "^403 .*AuthorizationException")
        self.assertRegex(self.curl("/user/ann/by-hive?op=CREATE&doas=ann", "-LT", __file__, user="hive"), "^201")
        self.assertEqual(self.cluster.ok("stat", "%u", "/user/ann/by-hive").out, "ann\n")
        own = self.json_of(self.curl("/?op=GETDELEGATIONTOKEN", user="hive"))["Token"]["urlString"]
        self.assertRegex(self.curl(f"{listing}&delegation={own}"), "^403 .*cannot act for others, such as 'ann'")

    def test_the_life_of_a_token(self) -> None:
        issue = "/?op=GETDELEGATIONTOKEN&renewer=hive/db1@PICKET.TEST"
        token = self.json_of(self.curl(issue, user="ann"))["Token"]["urlString"]
        renew, cancel = (f"/?op={verb}DELEGATIONTOKEN&token={token}" for verb in ("RENEW", "CANCEL"))
        self.assertEqual(self.json_of(self.curl(f"{HOME}&delegation={token}", gateway=1)), {"Path": "/user/ann"})
        self.assertGreater(self.json_of(self.curl(renew, "-XPUT", user="hive"))["long"], time.time() * 1000)
        self.assertRegex(self.curl(f"{issue}&delegation={token}"), "^403")
        for request in (renew, cancel):
            self.assertRegex(self.curl(request, "-XPUT", user="bob"), "^403")
            self.assertRegex(self.curl(f"{request}&delegation={token}", "-XPUT"), "^403")

        raw = bytearray(base64.urlsafe_b64decode(token + "=="))
        raw[raw[0] + 2] ^= 1  # the first byte of the password
        for bad in (base64.urlsafe_b64encode(raw).decode(), token[:-9], "x"):
            self.assertRegex(self.curl(f"{HOME}&delegation={bad}"), "^403 .*InvalidToken")
        self.assertNotIn(token[:40], self.curl(f"{HOME}&delegation={token}%"))
        self.assertIn(b"requires TLS", web(self.gateways[0]["http"], f"/webhdfs/v1{HOME}&delegation={token}")[1])

        self.assertEqual(self.curl(cancel, "-XPUT", user="ann"), "200 ")
        eventually(lambda: "InvalidToken" in self.curl(f"{HOME}&delegation={token}", gateway=1), "it is refused")
        self.assertNotIn(token[:40], self.gateway_logs() + self.cluster.log("master"))

    def test_a_ticket_transfers_one_file_in_one_direction(self) -> None:
        def redirect(operation: str, method: str) -> str:
            first = f"/user/ann/a%20b?op={operation}&noredirect=true&delegation={self.token}"
            location: str = self.json_of(self.curl(first, "-X", method))["Location"]
            self.assertNotIn(self.token, location)
            return location.partition("/webhdfs/v1")[2]

        write = redirect("CREATE", "PUT")
        self.assertRegex(self.curl(write, "-XPUT", "-d", "one", gateway=1), "^201")
        self.assertRegex(self.curl(write.replace("=CREATE", "=APPEND"), "-d", "two"), "^200")
        read = redirect("OPEN", "GET")
        self.assertEqual(self.curl(read, gateway=1), "200 onetwo")
        ticket, = urllib.parse.parse_qs(read)["ticket"]
        for method, target in (("GET", write + "&op=OPEN"), ("POST", read + "&op=APPEND"),
                               ("DELETE", write + "&op=DELETE"), ("GET", read + "&datanode=false"),
                               ("GET", read.replace("a%20b", "other")), ("GET", f"{HOME}&delegation={ticket}"),
                               ("GET", read.replace(ticket, self.token))):
            self.assertRegex(self.curl(target, "-X", method), "^403 .*InvalidToken", target)
        self.assertNotIn(ticket, self.gateway_logs())

    def test_a_replaced_keytab_needs_no_restart(self) -> None:
        self.assertRegex(self.curl(HOME, user="ann"), "^200")
        os.unlink(self.settings["gateway_keytab"])
        self.assertRegex(self.curl(HOME, user="ann"), "^403 .*StandbyException.*keytab")
        self.assertIn("cannot read any key", self.gateway_logs())
        self.kdc.keytab(*kdc.SERVICES, new_keys=True)
        with_old_ticket = self.curl(HOME, user="ann")
        for principal in ("ann", "Robert", "hive/db1"):
            self.kdc.login(principal)
        self.assertRegex(with_old_ticket, "^403 .*kvno.*kinit")
        self.assertRegex(self.curl(HOME, user="ann"), "^200")

    def test_unauthenticated_connections_are_limited(self) -> None:
        def ask(connection: http.client.HTTPSConnection, query: str) -> tuple[int, bool]:
            connection.request("GET", f"/webhdfs/v1{HOME}{query}")
            response = connection.getresponse()
            response.read()
            return response.status, response.will_close

        stranger, ann, as_ann = self.connect(), self.connect(), f"&delegation={self.token}"
        self.assertEqual([ask(stranger, ""), ask(stranger, "")], [(401, False), (401, True)])
        self.assertEqual([ask(ann, ""), ask(ann, as_ann), ask(ann, "")], [(401, False), (200, False), (401, False)])
        for _ in range(2 * MAX_CONNECTIONS):
            self.connect().send(b"GET /webhdfs/v1/ HTTP/1.1\r\n")
        self.assertEqual([ask(self.connect(), as_ann), ask(ann, as_ann)], [(200, False), (200, False)])

    def test_wrong_settings_are_explained(self) -> None:
        check = (GATEWAY_PROGRAM, "--check-config", "--master=127.0.0.1:1", "--advertise=localhost",
                 f"--credentials={self.scratch}", f"--keytab={self.settings['gateway_keytab']}")
        rules = pathlib.Path(self.scratch, "rules.toml")
        rules.write_text(recipe("Users"))
        public = self.kdc.keytab("nn/localhost")
        public.chmod(0o644)
        for flag, code, message in ((f"--config={rules}", 0, "^$"),
                                    (f"--keytab={public}", 0, "(?s)add HTTP/localhost@PICKET.TEST.*chmod 600"),
                                    (f"--keytab={self.scratch}/none", 2, "none: No such file"),
                                    (f"--keytab={self.scratch}", 2, "not a regular file"),
                                    (f"--keytab={rules}", 2, "not a keytab.*ktadd"),
                                    ("--kerberos-principal=hdfs/_HOST", 2, "no key for hdfs/localhost, only for HTTP/"),
                                    ("--kerberos-principal=nn", 2, "must be service/host"),
                                    ("--auth-to-local=DEFAULT RULE:[1", 2, "rule 2"),
                                    ("--credentials", 2, "keytab needs `credentials`")):
            others = [word for word in check if not word.startswith(flag.partition("=")[0])]
            done = run(*others, *([flag] if "=" in flag else []), code=code, KRB5_CONFIG=os.devnull)
            self.assertRegex(done.stderr.decode(), message)


class TokenLimit(KerberosTest):
    settings: dict[str, Any] = {**KerberosTest.settings, "master_max_tokens_per_user": 1}

    def test_it_is_not_reported_as_a_disk_quota(self) -> None:
        answer = self.shell("curl -sS --cacert ca.pem --negotiate -u : "
                            "'https://node1:9870/webhdfs/v1/?op=GETDELEGATIONTOKEN'", **self.tickets["ann"])
        refusal = json.loads(answer)["RemoteException"]
        self.assertEqual(refusal["javaClassName"], "java.io.IOException")
        self.assertRegex(refusal["message"], "^Too many delegation tokens .*max_tokens_per_user")


if __name__ == "__main__":
    kdc.require()
    main()
