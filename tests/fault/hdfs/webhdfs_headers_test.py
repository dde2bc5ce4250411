"""WebHDFS with the headers of partial downloads and of proxies."""

from harness import main
from web_case import WebTest


class Headers(WebTest):
    def test_ranges(self):
        content = bytes(range(251)) * 5000  # more than a chunk
        path, size = self.put("file", content, blocksize=1 << 20), len(content)

        def get(ranges, headers=None, of=path, **parameters):
            return self.gateway.first_step("GET", "OPEN", of, {"Range": ranges, **(headers or {})}, datanode="true",
                                           **parameters)
        for ranges, begin, end in (("0-0", 0, 1), ("1048570-1048580", 1048570, 1048581), ("-8", size - 8, size),
                                   (f"{size - 1}-", size - 1, size), ("5-" + "9" * 30, 5, size),
                                   (f"-{size + 1}", 0, size)):
            part = get(f"bytes={ranges}")
            self.assertEqual((part.status, part.headers["Content-Range"], part.body == content[begin:end]),
                             (206, f"bytes {begin}-{end - 1}/{size}", True), ranges)
        for ranges in (f"bytes={size}-", f"bytes={size + 5}-{size + 9}", "bytes=-0"):
            refusal = get(ranges)
            self.assertEqual((refusal.status, refusal.headers["Content-Range"]), (416, f"bytes */{size}"), ranges)
        for ignored in ("bytes=5-2", "bytes=0-1,4-5", "bytes=0-,4-", "bytes=-", "bytes=a-b", "lines=1-2"):
            whole = get(ignored)
            self.assertEqual((whole.status, whole.headers["Accept-Ranges"], len(whole.body)), (200, "bytes", size))
        self.assertEqual(get("bytes=2-", offset=10, length=5).body, content[12:15])
        self.assertEqual(get("bytes=-5", of=self.put("empty")).status, 200)
        unchanged = {"If-Range": part.headers["ETag"]}
        self.assertEqual(get("bytes=1-2", unchanged).body, content[1:3])
        self.put("file", b"replaced", overwrite="true")
        self.assertEqual(get("bytes=1-2", unchanged).body, b"replaced")

    def test_redirects_lead_back_through_a_tls_proxy(self):
        path = self.put("file", b"x")
        configured = self.another_gateway(behind_tls_proxy="true")
        for gateway, headers in (
                (self.gateway, {"Host": "localhost:8443", "X-Forwarded-Proto": "https"}),
                (self.gateway, {"X-Forwarded-Host": "localhost:8443, inner", "X-Forwarded-Proto": "HTTPS, http"}),
                (self.gateway, {"Forwarded": 'for=127.0.0.1;Host="localhost:8443";proto=https, proto=http'}),
                (configured, {"Host": "localhost:8443"})):
            for method, op in (("GET", "OPEN"), ("PUT", "CREATE"), ("POST", "APPEND"), ("GET", "GETFILECHECKSUM")):
                response = gateway.first_step(method, op, path, {**headers, "Origin": "https://localhost:8443"})
                self.assertEqual(response.status, 307, response)
                self.assertEqual(response.headers["Location"].partition("?")[0],
                                 f"https://localhost:8443/webhdfs/v1{path}")
            self.refused(gateway.first_step("GET", "OPEN", path, {**headers, "Origin": "http://localhost:8443"}),
                         403, "AccessControlException", "another web site")
        for headers in ({"X-Forwarded-Host": "other.test"}, {"Host": "other.test", "X-Forwarded-Host": "localhost"}):
            self.refused(self.gateway.first_step("GET", "OPEN", path, headers), 403, "AccessControlException",
                         "other.test", "allowed_hosts")


if __name__ == "__main__":
    main()
