"""What a kubelet needs of systemd-logind for a graceful shutdown; see org.freedesktop.login1(5).

node.sh runs it with Debian's Python on the node's own bus, and ends the node when it exits.
"""

import os
import select
import sys

from jeepney import DBusAddress, HeaderFields, message_bus, new_method_return, new_signal
from jeepney.io.blocking import open_dbus_connection

NAME = "org.freedesktop.login1"
MANAGER = DBusAddress("/org/freedesktop/login1", NAME, f"{NAME}.Manager")
# If it were less than the kubelet's grace period, the kubelet would write to the machine's /etc/systemd.
INHIBIT_DELAY_SECONDS = 3600


def main(address: str, ready_file: str) -> None:
    bus = open_dbus_connection(address, enable_fds=True)
    bus.send_and_get_reply(message_bus.RequestName(NAME))
    released, lock = os.pipe()
    open(ready_file, "w").close()
    while (method := (call := bus.receive()).header.fields.get(HeaderFields.member)) != "PowerOff":
        if method == "Get":  # of InhibitDelayMaxUSec
            bus.send(new_method_return(call, "v", (("t", INHIBIT_DELAY_SECONDS * 10**6),)))
        elif method == "Inhibit":
            bus.send(new_method_return(call, "h", (lock,)))
    os.close(lock)
    bus.send(new_signal(MANAGER, "PrepareForShutdown", "b", (True,)))
    bus.send(new_method_return(call))
    select.select([released], [], [], INHIBIT_DELAY_SECONDS)


if __name__ == "__main__":
    main(*sys.argv[1:])
