"""What the manual promises about the packages and the units. The checks run in order, on one cluster."""

import dataclasses
import json
import pathlib
import re
import shutil
from collections.abc import Callable

import guide
from machines import Failure, Machine, eventually

MASTER, CHUNKSERVER, GATEWAY = "picket-master", "picket-chunkserver@disk1", "picket-gateway"
ETCD = "picket-etcd"
MAX_COMMANDS = 20
INSTALL = "sudo apt-get install -y ./picket-client_*.deb ./picket-server_*.deb"


@dataclasses.dataclass
class Site:
    docs: pathlib.Path
    boot: Callable[[str, str], Machine]
    masters: list[Machine]
    chunkservers: list[Machine]
    client: Machine

    @property
    def master(self) -> Machine:
        """The administrator is logged in there."""
        return self.masters[0]

    @property
    def servers(self) -> list[Machine]:
        return [*self.masters, *self.chunkservers]

    def follow(self, page: str, start: str = "", end: str = "", **others: list[Machine]) -> int:
        """Pastes the invitation that a block prints into the next block. Returns the number of command lines."""
        machines: dict[str, list[Machine]] = {
            "checkout": [], "servers": self.servers, "master": [self.master], "masters": self.masters,
            "standbys": self.masters[1:], "workstation": self.masters[1:2], "chunkservers": self.chunkservers,
            "gateway": self.chunkservers[2:], "client": [self.client], **others}
        commands, clipboard = 0, ""
        for where, script in guide.steps(self.docs / page, start, end):
            if where == "client" and "ann.invitation" in script:
                copy = shutil.copy(self.master.home / "ann.invitation", self.client.home)
                shutil.chown(copy, self.client.home.stat().st_uid)  # only its owner can read it
            printed = [machine.sh(script, stdin=clipboard) for machine in machines[where]]
            clipboard = "\n".join(re.findall(r"picket-invitation\S+", "\n".join(printed)))
            commands += len(script.splitlines()) * len(printed)
        return commands

    def roles(self) -> dict[str, str]:
        masters = json.loads(self.master.sh("picket admin masters --json"))["masters"]
        return {master["address"].removesuffix(":7400"): master["role"] for master in masters}

    def await_intact(self) -> None:
        eventually(lambda: [server["state"] for server in json.loads(self.master.sh("picket admin report --json"))[
            "servers"]] == ["live"] * 3, "three chunkservers are live")
        eventually(lambda: self.master.sh("picket fsck /").endswith("HEALTHY"), "the cluster is healthy")
        self.client.sh("picket cat /user/ann/big.bin | cmp - big.bin")


def expect(found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"expected {wanted!r}, found {found!r}")


def the_installation_guide_works(site: Site) -> None:
    commands = site.follow("install.md", end="Add users")
    if commands > MAX_COMMANDS:
        raise Failure(f"the installation takes {commands} commands; the limit is {MAX_COMMANDS}")
    site.follow("install.md", "Add users", "Replace a master")
    expect(sorted(site.roles().values()), ["active", "standby", "standby"])
    expect([site.master.show(unit, "SubState") for unit in ("etcd", ETCD)], ["running"] * 2)
    expect(site.master.sh("find ~/.config ! -user $USER; sudo find /var/lib/picket ! -user picket"), "")
    site.await_intact()
    expect(site.master.sh("picket admin security status | grep -c required"), "1")
    for machine in (*site.servers, site.client):
        expect(machine.sh("command -v cc c++ gcc g++ clang cmake git || true"), "")


def a_destroyed_master_is_replaced_while_a_client_writes(site: Site) -> None:
    client = site.client
    # One file stays open throughout, and each round also starts a new client.
    (client.home / "writer").write_text("""set -eo pipefail
for i in $(seq 3000); do
  if [ -e stop ]; then break; fi
  echo $i | picket put - /user/ann/round-$i >&2
  echo $i
  sleep 0.5
done | tee rounds | picket appendToFile - /user/ann/rounds
""")

    def rounds() -> int:
        return int(client.sh("if [ -e code ]; then cat errors; false; fi; wc -l < rounds"))

    def await_writes() -> None:
        before = rounds()
        eventually(lambda: rounds() > before + 2, "the writer goes on")

    site.master.sh(f"picket admin failover --to {site.master.address}:7400")
    client.sh("touch rounds; setsid --fork sh -c 'bash writer; echo $? > code' < /dev/null > errors 2>&1")
    await_writes()
    site.masters.pop(0).destroy()
    await_writes()
    new = site.boot("master4", "10.0.0.4")
    new.await_boot()
    site.masters.append(new)
    site.follow("install.md", end="2. Create the cluster", masters=[new], chunkservers=[])
    site.follow("install.md", "Replace a master", workstation=[site.master], replacement=[new])
    # No file on another machine names the new master, and now etcd has no quorum without its member.
    site.master.sh(f"picket admin failover --to {new.address}:7400")
    expect(site.roles(), {"10.0.0.2": "standby", "10.0.0.3": "standby", "10.0.0.4": "active"})
    site.masters[1].sh(f"sudo systemctl stop {MASTER} {ETCD}")
    await_writes()
    site.masters[1].sh(f"sudo systemctl start {MASTER} {ETCD}")
    client.sh("touch stop")
    eventually(lambda: client.sh("cat code"), "the writer has ended")
    expect(client.sh("cat code; grep -v 'warning: waiting for' errors || true"), "0")
    client.sh("picket cat /user/ann/rounds | cmp - rounds; picket cat '/user/ann/round-*' | sort -n | cmp - rounds")
    eventually(lambda: site.master.sh("picket cluster status"), "the cluster's status is healthy")


def the_units_are_valid_and_run_as_picket(site: Site) -> None:
    expect(site.master.sh("systemd-analyze verify --man=no /lib/systemd/system/picket-* 2>&1"), "")
    for unit in (MASTER, ETCD):
        expect(site.master.sh(f"stat -c %U /proc/{site.master.show(unit, 'MainPID')}"), "picket")


def the_units_can_write_backups_and_audit_logs(site: Site) -> None:
    for machine, role in ((site.master, "master"), (site.chunkservers[2], "gateway")):
        machine.sh(f"""echo 'audit_log = "/var/log/picket/{role}.audit"' | sudo tee -a /etc/picket/{role}.toml
sudo systemctl restart picket-{role}; sudo test -f /var/log/picket/{role}.audit""")
    eventually(lambda: any(machine.sh("sudo ls /var/lib/picket/backups || true") for machine in site.masters),
               "a master has a backup")


def a_restart_returns_when_the_server_listens(site: Site) -> None:
    for machine, unit, port in ((site.master, MASTER, 7400), (site.chunkservers[0], CHUNKSERVER, 7401)):
        machine.sh(f"for i in 1 2 3; do sudo systemctl restart {unit}; : </dev/tcp/{machine.address}/{port}; done")


def a_wrong_configuration_is_not_restarted(site: Site) -> None:
    master = site.master
    master.sh("echo 'hartbeat = 1' | sudo tee -a /etc/picket/master.toml")
    master.sh(f"sudo systemctl restart {MASTER}", code=1)
    # A unit that is to be restarted would be in the state auto-restart.
    expect([master.show(MASTER, key) for key in ("SubState", "ExecMainStatus", "NRestarts")], ["failed", "2", "0"])
    eventually(lambda: "hartbeat" in master.sh(f"sudo journalctl -u {MASTER}"), "the journal names the setting")
    master.sh(f"sudo sed -i /hartbeat/d /etc/picket/master.toml; sudo systemctl start {MASTER}")


def restarts_go_on_until_the_cause_is_gone(site: Site) -> None:
    machine = site.chunkservers[0]
    machine.sh(f"sudo systemctl stop {CHUNKSERVER}; sudo mv /srv/disk1/picket /srv/disk1/away")
    machine.sh(f"sudo systemctl start {CHUNKSERVER}", code=1)
    eventually(lambda: int(machine.show(CHUNKSERVER, "NRestarts")) > 6, "the server has been restarted seven times")
    machine.sh("sudo mv /srv/disk1/away /srv/disk1/picket")
    eventually(lambda: machine.show(CHUNKSERVER, "SubState") == "running", "the server runs")
    pid = machine.show(CHUNKSERVER, "MainPID")
    machine.sh(f"sudo systemctl kill --signal=KILL {CHUNKSERVER}")
    eventually(lambda: machine.show(CHUNKSERVER, "MainPID") not in (pid, "0"), "the killed server is replaced")
    site.await_intact()


def the_drop_in_mounts_the_disk_and_makes_it_writable(site: Site) -> None:
    machine = site.chunkservers[1]
    machine.sh(f"sudo systemctl stop {CHUNKSERVER}; sudo umount /srv/disk1; sudo systemctl start {CHUNKSERVER}")
    machine.sh("mountpoint /srv/disk1")
    drop_in = f"/etc/systemd/system/{CHUNKSERVER}.service.d/disks.conf"
    machine.sh(f"sudo rm {drop_in}; sudo systemctl daemon-reload")
    machine.sh(f"sudo systemctl restart {CHUNKSERVER}", code=1)
    eventually(lambda: "Read-only file system" in machine.sh(f"sudo journalctl -u {CHUNKSERVER}"),
               "the journal gives the cause")

    several, = re.findall(r"```ini\n(.*?)```", (site.docs / "operations/servers.md").read_text(), re.S)
    restart = f"sudo systemctl daemon-reload; sudo systemctl restart {CHUNKSERVER}"
    machine.sh(f"sudo tee {drop_in} <<EOF\n{several}EOF\n{restart}")
    machine.sh("sudo install -d -o picket -g picket /srv/disk2/picket")
    site.await_intact()
    site.master.sh(f"picket disk add {machine.address}:7401 /srv/disk2/picket")
    # The second disk can no longer be mounted, and the server starts without it.
    machine.sh(f"sudo systemctl stop {CHUNKSERVER}; sudo umount /srv/disk2; sudo rmdir /srv/disk2\n"
               f"sudo systemctl mask srv-disk2.mount; {restart}")
    site.await_intact()


def a_gateway_serves_with_its_credentials(site: Site) -> None:
    machine = site.chunkservers[2]
    eventually(lambda: site.client.sh(
        "cd .config/picket/credentials/*; curl -fsSL --cert identity.pem --cacert ca.pem "
        f"'https://{machine.address}:9870/webhdfs/v1/user/ann/big.bin?op=OPEN' | cmp - ~/big.bin") == "",
        "the gateway serves the file")
    for target in ("/var/lib/picket/master", f"/proc/{site.master.show(MASTER, 'MainPID')}/root/var/lib/picket/master"):
        site.master.sh("sudo systemd-run --wait --uid=picket "
                       '--property="$(systemctl cat picket-gateway | grep ^InaccessiblePaths)" '
                       f"test ! -r {target}/security/authority.pem")


def the_servers_return_after_a_reboot(site: Site) -> None:
    for machine in (site.master, site.chunkservers[2]):
        machine.reboot()
    site.await_intact()
    expect(site.chunkservers[2].show(GATEWAY, "SubState"), "running")
    expect([site.master.show(unit, "SubState") for unit in (MASTER, ETCD)], ["running"] * 2)


def an_upgrade_leaves_the_servers_running(site: Site) -> None:
    pid = site.master.show(MASTER, "MainPID")
    site.master.sh("sudo dpkg --install picket-client_*.deb picket-server_*.deb")
    expect(site.master.show(MASTER, "MainPID"), pid)


def removing_and_purging_keep_the_data(site: Site) -> None:
    contents = "sudo find /var/lib/picket /srv /etc/picket -type f -exec sha256sum {} + | sort"
    for machine in site.servers:
        machine.sh("sudo apt-get remove -y picket-server")
        expect(machine.sh("find /proc -maxdepth 1 -user picket"), "")
        before = machine.sh(contents)
        machine.sh("sudo apt-get purge -y picket-server picket-client")
        expect(machine.sh(contents), before)
        expect(machine.sh("find /etc/systemd/system -type l -name 'picket*'"), "")
    for machine in site.servers:
        units = f"{ETCD} {MASTER}" if machine in site.masters else CHUNKSERVER
        machine.sh(f"{INSTALL}; sudo systemctl start {units}")
    site.await_intact()


def the_torture_tool_passes(site: Site) -> None:
    site.client.sh("sudo apt-get install -y ./picket-server_*.deb ./picket-torture_*.deb")
    site.client.sh("picket-torture run --minutes 0.1 --faults none --chunkservers 3 --clients 2 --gateways 1")


def the_library_guide_works(site: Site) -> None:
    site.follow("library.md")
    expect(site.client.sh("picket tail /user/ann/hello.txt | tail -1"), "hello, line 1000")


def the_python_example_works(site: Site) -> None:
    example = (site.docs / "python.md").read_text().split("```python\n")[1].partition("```")[0]
    (site.client.home / "job.py").write_text(example.replace('"/', '"/user/ann/'))
    site.client.sh("sudo apt-get install -y ./python3-picket_*.deb")
    site.client.sh("echo result | python3 job.py")
    expect(site.client.sh("picket cat /user/ann/report"), "result")


def there_is_one_version_and_a_manual_page_for_each_program(site: Site) -> None:
    client = site.client
    version = client.sh("pkg-config --modversion picket")
    expect(set(client.sh("dpkg-query --show -f '${Version} ' '*picket*'").split()), {version})
    for program in client.sh("cd /usr/bin; ls picket*").split():
        expect(client.sh(f"{program} --version"), f"{program} {version}")
        client.sh(f"ls /usr/share/man/man?/{program}.?.gz")
    client.sh("source /usr/share/bash-completion/completions/picket; complete -p picket")


def the_manual_installation_works(site: Site) -> None:
    site.follow("operations/manual-install.md")
    site.await_intact()


def a_single_master_becomes_a_group_and_takes_a_chunkserver_with_two_disks(site: Site) -> None:
    master = site.master
    before = master.sh("cat /etc/picket/master.toml")
    master.sh("sudo picket cluster create", code=3)  # etcd is missing
    master.sh("sudo apt-get install -y etcd-server; picket cluster create", code=4)
    master.sh("sudo picket cluster create; picket cluster invite master")
    expect(master.sh("cat /etc/picket/master.toml"), before)
    site.await_intact()
    join = "picket cluster invite chunkserver | sudo picket cluster join --disk /srv/disk1 --disk /srv/disk2"
    master.sh(join, code=6)  # they are not mounted
    master.sh(f"sudo mount /srv/disk1; sudo mount /srv/disk2; umask 077; {join}")
    master.reboot()
    eventually(lambda: master.sh(f"picket disk ls {master.address}:7401 | grep -c serving") == "2", "both disks serve")


BY_HAND = (the_manual_installation_works, a_single_master_becomes_a_group_and_takes_a_chunkserver_with_two_disks)
ALL = (the_installation_guide_works, a_destroyed_master_is_replaced_while_a_client_writes,
       the_units_are_valid_and_run_as_picket, the_units_can_write_backups_and_audit_logs,
       a_restart_returns_when_the_server_listens,
       a_wrong_configuration_is_not_restarted, restarts_go_on_until_the_cause_is_gone,
       the_drop_in_mounts_the_disk_and_makes_it_writable, a_gateway_serves_with_its_credentials,
       the_servers_return_after_a_reboot, an_upgrade_leaves_the_servers_running, removing_and_purging_keep_the_data,
       the_torture_tool_passes, the_library_guide_works, the_python_example_works,
       there_is_one_version_and_a_manual_page_for_each_program)
