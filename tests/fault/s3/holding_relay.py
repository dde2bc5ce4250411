"""A TCP relay that stops an upload at a known byte, so that a test can act in the middle of it."""

import contextlib
import socket
import socketserver
import threading

from harness import COMMAND_SECONDS_MAX


class HoldingRelay(socketserver.ThreadingTCPServer):
    """Clients of `url` can send `allowed_bytes` in all. The rest waits for `release`."""

    daemon_threads = True

    def __init__(self, target_url: str, allowed_bytes: int) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        origin, _, port = target_url.rpartition(":")
        self.url = f"{origin}:{self.server_address[1]}"
        self._target = ("127.0.0.1", int(port))
        self._allowed_bytes = allowed_bytes
        self._holding, self._released = threading.Event(), threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def wait_until_holding(self) -> None:
        assert self._holding.wait(COMMAND_SECONDS_MAX), f"{self._allowed_bytes} more bytes were expected"

    def release(self) -> None:
        self._released.set()

    def server_close(self) -> None:
        self.release()
        self.shutdown()
        super().server_close()

    def finish_request(self, request: socket.socket, client_address: object) -> None:
        with socket.create_connection(self._target) as server:
            responses = threading.Thread(target=self._copy, args=(server, request, False), daemon=True)
            responses.start()
            self._copy(request, server, True)
            responses.join()

    def _copy(self, source: socket.socket, target: socket.socket, counted: bool) -> None:
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 16):
                if counted:
                    self._allowed_bytes -= len(data)
                    if self._allowed_bytes < 0:
                        self._holding.set()
                        self._released.wait()
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_WR)
