"""The call of Client that configures tools which have their own S3 client."""

import time

from . import _native
from ._arguments import Deadline, milliseconds
from ._calls import call
from ._namespace import NamespaceCalls
from .errors import make_error

_REGION = "us-east-1"  # gateways accept any, but without one the tools ask AWS
_DEFAULT_LIFETIME_SECONDS = 86400
_ANNOUNCEMENT_SECONDS = 8  # a new master lists a gateway only after its next announcement
_TOOLS = ("polars", "deltalake", "pyiceberg")


class S3Calls(NamespaceCalls):
    def s3_options(self, tool: str = "polars", *, endpoint: str | None = None,
                   lifetime: float | None = None) -> dict[str, str]:
        """The `storage_options` of "polars" and "deltalake", or the properties of "pyiceberg", for s3:// URLs.

        They carry this client's locks. `endpoint` is the URL of a gateway, by default of a running one. On a secure
        cluster each call creates an access key, which ends with the locks or after `lifetime` seconds; without locks
        the default is one day. The tools then need the cluster's ca.pem in the variable SSL_CERT_FILE.
        """
        if tool not in _TOOLS:
            raise ValueError(f"there are no S3 options for {tool!r}; use one of {', '.join(_TOOLS)}")
        if endpoint and not endpoint.startswith(("http://", "https://")):
            raise ValueError(f"the endpoint {endpoint!r} is no URL; write it as https://HOST:PORT")
        endpoint = endpoint or self._s3_endpoint()
        key, secret = self._access_key(lifetime)
        if tool == "pyiceberg":
            return {"s3.endpoint": endpoint, "s3.region": _REGION, "s3.access-key-id": key,
                    "s3.secret-access-key": secret}
        return {"aws_endpoint_url": endpoint, "aws_region": _REGION, "aws_access_key_id": key,
                "aws_secret_access_key": secret, "aws_allow_http": str(endpoint.startswith("http://")).lower()}

    def _s3_endpoint(self) -> str:
        deadline = Deadline(_ANNOUNCEMENT_SECONDS)
        while not (urls := self._call(lambda native: native.s3_urls())) and not deadline.has_passed():
            time.sleep(0.25)
        for url in filter(None, urls):
            return url
        # Options without an endpoint would send the data to AWS.
        raise make_error("unavailable", "UNAVAILABLE", "no running gateway serves S3; start one with the setting `s3` "
                         "(for a local cluster: picket dev up --gateways 1), or pass its URL as `endpoint`")

    def _access_key(self, lifetime: float | None) -> tuple[str, str]:
        options, sequencers = self._connection.options, list(dict.fromkeys(self._connection.sequencers))
        if lifetime is None and not sequencers:
            lifetime = _DEFAULT_LIFETIME_SECONDS
        key = "", "s3_options in Python", milliseconds("lifetime", lifetime), sequencers
        user, security, _ = call(lambda: _native.who_am_i(options))
        if security == "off":
            return "+".join([user, *sequencers]), "not-checked"
        return call(lambda: _native.create_access_key(options, key))
