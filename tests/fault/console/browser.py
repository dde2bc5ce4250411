"""Headless Chromium, driven through the DevTools protocol on a pipe. It can reach 127.0.0.1 only."""

import base64
import contextlib
import fcntl
import json
import os
import pathlib
import select
import shutil
import signal
import tempfile
import time
from typing import Any

from harness import eventually

SECONDS = 120  # for anything that must happen
KEY_CODES = {"Tab": 9, "Enter": 13}


class Browser:
    def __init__(self) -> None:
        program = shutil.which("chromium")
        assert program, "chromium is not installed; run deploy/install-deps"
        self._directory = tempfile.TemporaryDirectory(prefix="picket-browser-", ignore_cleanup_errors=True)
        self.downloads = pathlib.Path(self._directory.name, "downloads")
        self.complaints: list[str] = []  # exceptions, dialogs and violations of the security policy
        self.requests: list[str] = []
        self._buffer = b""
        self._last_id = 0
        self._session = ""
        arguments = [program, "--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
                     "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage",
                     "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
                     "--hide-scrollbars", "--remote-debugging-pipe", f"--user-data-dir={self._directory.name}/profile",
                     *(["--no-sandbox"] if os.geteuid() == 0 else []), "about:blank"]
        (commands, self._commands), (self._replies, replies) = os.pipe(), os.pipe()
        # Chromium reads descriptor 3 and writes 4, so its ends must first get out of the way of those.
        ends = [fcntl.fcntl(end, fcntl.F_DUPFD_CLOEXEC, 5) for end in (commands, replies)]
        self._pid = os.posix_spawn(program, arguments, {**os.environ, "HOME": self._directory.name}, setpgroup=0,
                                   file_actions=[
            (os.POSIX_SPAWN_OPEN, 1, f"{self._directory.name}/log", os.O_WRONLY | os.O_CREAT, 0o600),
            (os.POSIX_SPAWN_DUP2, 1, 2), (os.POSIX_SPAWN_DUP2, ends[0], 3), (os.POSIX_SPAWN_DUP2, ends[1], 4)])
        for end in (commands, replies, *ends):
            os.close(end)

    def __enter__(self) -> "Browser":
        try:
            self.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(self.downloads))
            target = self.call("Target.createTarget", url="about:blank")["targetId"]
            self._session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
            for domain in ("Page", "Runtime", "Log", "Network"):
                self.call(f"{domain}.enable")
            self.call("Emulation.setFocusEmulationEnabled", enabled=True)
            self.resize(1280, 900)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: Any) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._pid, signal.SIGKILL)
        os.waitpid(self._pid, 0)
        os.close(self._commands)
        os.close(self._replies)
        self._directory.cleanup()

    def _receive(self, deadline: float) -> Any:
        while b"\0" not in self._buffer:
            ready = select.select([self._replies], [], [], max(deadline - time.monotonic(), 0))[0]
            data = os.read(self._replies, 1 << 20) if ready else b""
            assert data, "Chromium does not answer: " + pathlib.Path(self._directory.name, "log").read_text()[-2000:]
            self._buffer += data
        message, _, self._buffer = self._buffer.partition(b"\0")
        return json.loads(message)

    def _note(self, method: str, event: Any) -> None:
        if method == "Network.requestWillBeSent":
            self.requests.append(event["request"]["url"])
        elif method in ("Runtime.exceptionThrown", "Page.javascriptDialogOpening") or (
                method == "Log.entryAdded" and event["entry"]["source"] in ("security", "javascript")
                and event["entry"]["level"] == "error"):
            self.complaints.append(json.dumps(event))

    def _exchange(self, method: str, parameters: dict[str, Any]) -> Any:
        self._last_id += 1
        session = {"sessionId": self._session} if self._session else {}
        command = {"id": self._last_id, "method": method, "params": parameters, **session}
        os.write(self._commands, json.dumps(command).encode() + b"\0")
        deadline = time.monotonic() + SECONDS
        while (message := self._receive(deadline)).get("id") != self._last_id:
            self._note(message.get("method", ""), message.get("params"))
        return message

    def call(self, method: str, **parameters: Any) -> Any:
        reply = self._exchange(method, parameters)
        assert "error" not in reply, (method, reply)
        return reply["result"]

    def evaluate(self, script: str) -> Any:
        """None while the page is being replaced."""
        reply = self._exchange("Runtime.evaluate", {"expression": script, "returnByValue": True, "awaitPromise": True})
        result = reply.get("result", {"result": {}})
        assert "exceptionDetails" not in result, (script, result)
        return result["result"].get("value")

    def open(self, url: str) -> None:
        """Loads the page anew, also if only the fragment differs."""
        for step in ("about:blank", url):
            self.call("Page.navigate", url=step)
            eventually(lambda: self.evaluate("location.protocol") == step.partition(":")[0] + ":", step, SECONDS)

    def texts(self, selector: str) -> list[str]:
        script = f"[...document.querySelectorAll({json.dumps(selector)})].map((e) => e.innerText ?? '')"
        return self.evaluate(script) or []

    def wait_for(self, selector: str, *parts: str) -> str:
        """The text of the first element that matches and contains all parts."""
        def found() -> list[str]:
            time.sleep(0.1)  # leaves the processor to the page
            return [text for text in self.texts(selector) if all(part in text for part in parts)]
        try:
            return eventually(found, f"{selector} shows {parts}", SECONDS)[0]
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.complaints}\nThe page shows: {self.texts('body')}") from None

    def click(self, selector: str, text: str = "") -> None:
        script = f"""(() => {{
            const matches = [...document.querySelectorAll({json.dumps(selector)})];
            const element = matches.find((e) => e.innerText.includes({json.dumps(text)}));
            element?.click();
            return Boolean(element);
        }})()"""
        eventually(lambda: self.evaluate(script), f"{selector} with {text!r} can be clicked", SECONDS)

    def press(self, key: str) -> None:
        for kind in ("keyDown", "keyUp"):
            self.call("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=KEY_CODES[key],
                      text="\r" if key == "Enter" and kind == "keyDown" else "")

    def resize(self, width: int, height: int) -> None:
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def prefer(self, scheme: str) -> None:
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def screenshot(self, path: str) -> None:
        pathlib.Path(path).write_bytes(base64.b64decode(self.call("Page.captureScreenshot")["data"]))
