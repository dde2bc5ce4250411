"""A small S3 client with Signature Version 4. It never retries, so each call is exactly one request."""

from __future__ import annotations

import contextlib
import dataclasses
import hashlib
import hmac
import http.client
import ssl
import time
import urllib.parse

REGION = "us-east-1"
UNSIGNED = "UNSIGNED-PAYLOAD"


@dataclasses.dataclass(frozen=True)
class Response:
    status: int
    etag: str
    body: bytes


@dataclasses.dataclass(frozen=True)
class Client:
    address: str  # host:port
    access_key_id: str
    secret: str
    timeout_s: float
    tls: ssl.SSLContext | None = None

    def sign(self, method: str, path: str, query: dict[str, str] | None = None,
             headers: dict[str, str] | None = None) -> tuple[str, dict[str, str]]:
        """The request's target and all of its headers. Names in `headers` are lower-case."""
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        signed = dict(sorted({"host": self.address, "x-amz-content-sha256": UNSIGNED, "x-amz-date": now,
                              **(headers or {})}.items()))
        path = urllib.parse.quote(path)
        parameters = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        names = ";".join(signed)
        canonical = "\n".join([method, path, parameters, *map(":".join, signed.items()), "", names, UNSIGNED])
        scope = f"{now[:8]}/{REGION}/s3/aws4_request"
        to_sign = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
        digest = f"AWS4{self.secret}".encode()
        for text in (*scope.split("/"), to_sign):
            digest = hmac.digest(digest, text.encode(), "sha256")
        signed["authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.access_key_id}/{scope}, "
                                   f"SignedHeaders={names}, Signature={digest.hex()}")
        return f"{path}?{parameters}" if parameters else path, signed

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection(self.address, timeout=self.timeout_s, context=self.tls)
        return http.client.HTTPConnection(self.address, timeout=self.timeout_s)

    def request(self, method: str, path: str, body: bytes | None = None, *,
                query: dict[str, str] | None = None, headers: dict[str, str] | None = None,
                expected: tuple[int, ...] = (200,)) -> Response:
        """Raises OSError unless a whole response with an expected status arrives."""
        target, signed = self.sign(method, path, query, headers)
        with contextlib.closing(self.connect()) as connection:
            try:
                with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # a refusal may precede the body
                    connection.request(method, target, body, signed)
                answer = connection.getresponse()
                response = Response(answer.status, answer.getheader("ETag", ""), answer.read())
            except http.client.HTTPException as error:
                raise ConnectionError(f"{method} {target}: {error!r}") from error
        if response.status not in expected:
            raise OSError(f"{method} {target}: {response.status} {response.body[:500]!r}")
        return response
