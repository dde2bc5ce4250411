"""An HTTPS server on the loopback address that plays an API server in its bad moments."""

import http.server
import json
import pathlib
import ssl
import subprocess
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Request:
    method: str
    path: str  # without the query
    target: str  # with it
    token: str
    body: Any
    time: float


@dataclass(frozen=True)
class Response:
    status: int
    body: Any  # bytes, or a value for JSON
    retry_after: int = 0


class ApiStub:
    """Answers with `answer`, which may be replaced at any time. Writes its certificate to ca.crt in `directory`."""

    def __init__(self, directory: pathlib.Path, answer: Callable[[Request], Response]) -> None:
        self.answer = answer
        self.requests: list[Request] = []
        certificate, key = directory / "ca.crt", directory / "stub.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
                        "-subj", "/CN=stub", "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key,
                        "-out", certificate], check=True, capture_output=True)
        stub = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def log_message(self, *ignored: object) -> None:
                pass

            def serve(self) -> None:
                body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
                request = Request(self.command, self.path.partition("?")[0], self.path,
                                  self.headers.get("Authorization", "").removeprefix("Bearer "), body, time.monotonic())
                response = stub.answer(request)
                stub.requests.append(request)
                text = response.body if isinstance(response.body, bytes) else json.dumps(response.body).encode()
                self.send_response(response.status)
                self.send_header("Content-Length", str(len(text)))
                if response.retry_after:
                    self.send_header("Retry-After", str(response.retry_after))
                with suppress(OSError):  # the test has killed the caller
                    self.end_headers()
                    self.wfile.write(text)

            do_GET = do_POST = do_PATCH = do_DELETE = serve

        self._server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
        self.port = self._server.server_address[1]
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def stop(self) -> None:
        self._server.shutdown()
        self._server.server_close()
