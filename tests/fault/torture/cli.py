"""picket-torture: the command line.

Exit codes: 0 passed, 1 a violation, 2 usage, 3 the run could not be made here, 130 interrupted.
"""

import argparse
import json
import os
import random
import sys
import time

from . import faults, programs, report, sandbox, scenarios, verdict
from .cluster import SetupFailed
from .coding import worker as coding
from .interfaces import nodes as interface_nodes
from .links import bridge
from .mounts import nodes as mount_nodes
from .run import Run, repro_command
from .volumes import ledger, services, steps
from .volumes import run as volumes

EXIT_PASSED, EXIT_VIOLATION, EXIT_USAGE, EXIT_CANNOT, EXIT_INTERRUPTED = 0, 1, 2, 3, 130
EXIT_OF = {"passed": EXIT_PASSED, "failed": EXIT_VIOLATION, "interrupted": EXIT_INTERRUPTED}
MINUTES_MAX = 7 * 24 * 60  # the whole plan is made before the first fault
CLIENTS = 11
GATEWAYS, GATEWAYS_MAX = 3, 10
MOUNTS, MOUNTS_MAX = 2, 10
MASTERS_MAX = 9
CLIENTS_MAX = CHUNKSERVERS_MAX = 100
TAKEOVERS, TAKEOVERS_MAX = 20, 1000


def fail(code, text):
    print(f"picket-torture: {text}", file=sys.stderr)
    return code


class Usage(Exception):
    pass


class Parser(argparse.ArgumentParser):
    def error(self, message):
        raise Usage(f"{message}; {self.prog} --help lists the options")


def parser():
    top = Parser(prog="picket-torture", description="A cluster of real processes under real faults, and a verdict.",
                 epilog="Exit codes: 0 passed, 1 a violation, 2 usage, 3 the run could not be made here, 130 interrupted.")
    top.add_argument("--list", action="store_true", help="name faults, workloads and scenarios, and end")
    top.add_argument("--version", action="store_true", help="print the version, and end")
    commands = top.add_subparsers(dest="command", metavar="COMMAND", parser_class=Parser)
    run = commands.add_parser("run", help="make a cluster, torture it, check, report")
    run.add_argument("--minutes", type=float, default=2.0, metavar="N", help="how long faults are injected [2]")
    run.add_argument("--faults", metavar="LIST", help="names with commas between, all, or none [all]")
    run.add_argument("--scenario", choices=sorted(scenarios.SCENARIOS), help="a named selection of faults")
    run.add_argument("--each-fault", action="store_true",
                     help="go on after --minutes until each chosen fault has been injected")
    run.add_argument("--workloads", metavar="LIST", default="all", help="names with commas between, or all [all]")
    run.add_argument("--seed", type=int, metavar="S", help="of the plan and the workloads [random]")
    run.add_argument("--dir", metavar="D", help="new or empty directory for all of the run [in the temporary directory]")
    run.add_argument("--masters", type=int, default=1, metavar="N", help="more than one: a group, on an etcd of three [1]")
    run.add_argument("--chunkservers", type=int, default=coding.CHUNKSERVERS_MIN, metavar="N",
                     help=f"with fewer, no file is erasure-coded [{coding.CHUNKSERVERS_MIN}]")
    run.add_argument("--clients", type=int, default=CLIENTS, metavar="N", help=f"[{CLIENTS}]")
    run.add_argument("--gateways", type=int, metavar="N",
                     help=f"with an HDFS and an S3 client [{GATEWAYS} if picket-gateway is found, else 0]")
    run.add_argument("--mounts", type=int, metavar="N",
                     help=f"each with a client that locks and writes files in it [{MOUNTS} with FUSE and namespaces, else 0]")
    run.add_argument("--interfaces", metavar="LIST", default="all",
                     help="through which one more client uses the same names: a list with commas, all, or none [all]")
    run.add_argument("--secure", action="store_true", help="a cluster that requires TLS and certificates")
    run.add_argument("--production-timers", action="store_true", help="leases and time-outs as shipped; a long run")
    run.add_argument("--network", choices=("auto", "namespaces", "loopback"), default="auto",
                     help="namespaces where permitted, else loopback with a proxy [auto]")
    run.add_argument("--keep", action="store_true", help="keep the servers' directories even if it passes")
    run.add_argument("--json", action="store_true", help="the report as one JSON document")
    held = commands.add_parser("volumes", help="run databases on volumes, through takeovers and faults; needs root")
    held.add_argument("--services", metavar="LIST", default="postgres", help="names with commas between, or all [postgres]")
    held.add_argument("--steps", metavar="LIST", default="all", help="names with commas between; each runs at least once [all]")
    held.add_argument("--takeovers", type=int, default=TAKEOVERS, metavar="N", help=f"at least so many for each [{TAKEOVERS}]")
    held.add_argument("--seed", type=int, metavar="S", help="of the plan [random]")
    held.add_argument("--dir", metavar="D", help="new or empty directory for all of the run [in the temporary directory]")
    held.add_argument("--keep", action="store_true", help="keep the servers' directories even if it passes")
    held.add_argument("--json", action="store_true", help="the report as one JSON document")
    for name, text in (("report", "print the report of a run again"), ("check", "run the checker over a run again")):
        command = commands.add_parser(name, help=text)
        command.add_argument("directory", metavar="DIR")
        command.add_argument("--json", action="store_true", help="as one JSON document")
    return top


def main(arguments):
    try:
        options = parser().parse_args(arguments)
        if options.list:
            return list_all()
        if options.version:
            return print_version()
        if options.command == "run":
            return run(options, arguments)
        if options.command == "volumes":
            return run_volumes(options)
        if options.command:
            return again(options)
        raise Usage("run, volumes, report, check or --list; --help says more")
    except Usage as problem:
        return fail(EXIT_USAGE, problem)


def print_version():
    """The worker is built and installed with this tool, and has the release's number compiled in."""
    worker = programs.find("picket-torture-worker")
    words = programs.output(worker, "--version").split() if worker else []
    if not words:
        return fail(EXIT_CANNOT, "picket-torture-worker is missing or too old; in a checkout, tests/torture builds it")
    print("picket-torture", words[-1])
    return EXIT_PASSED


def list_all():
    def show(title, entries):
        width = max(map(len, entries), default=0)
        print(f"{title}:")
        for name, text in entries.items():
            print(f"  {name.ljust(width)}  {text}")
    show("Faults", {name: fault.text for name, fault in faults.ALL.items()})
    worker = programs.find("picket-torture-worker")
    show("Workloads", user_workloads(worker) if worker else {"(picket-torture-worker not found)": ""})
    show("Interfaces", interface_nodes.NAMES)
    show("Scenarios", {name: text for name, (text, _) in scenarios.SCENARIOS.items()})
    show("Services of `volumes`", {name: f"Debian: {service.package}" for name, service in services.ALL.items()})
    show("Steps of `volumes`", {name: step.text for name, step in steps.ALL.items()})
    return EXIT_PASSED


def user_workloads(worker):
    return {name: text for name, text in programs.workloads(worker).items() if name != "final"}


def print_report(made, as_json):
    if as_json:
        print(json.dumps(made, indent=1))
    else:
        print(report.render(made, colour=sys.stdout.isatty() and "NO_COLOR" not in os.environ), end="")
    return EXIT_OF[made["verdict"]]


def again(options):
    try:
        if options.command == "check":
            return print_report(verdict.again(options.directory), options.json)
        with open(os.path.join(options.directory, "report.json")) as file:
            return print_report(json.load(file), options.json)
    except (OSError, ValueError, KeyError) as problem:
        return fail(EXIT_USAGE, f"{options.directory}: not the directory of a finished run ({problem})")


# One run.

def run(options, arguments):
    if not 0 < options.minutes <= MINUTES_MAX or not 3 <= options.chunkservers <= CHUNKSERVERS_MAX \
            or not 1 <= options.clients <= CLIENTS_MAX:
        raise Usage(f"--minutes above 0 and at most {MINUTES_MAX}, 3 to {CHUNKSERVERS_MAX} chunkservers, "
                    f"1 to {CLIENTS_MAX} clients")
    if not 0 <= (options.gateways or 0) <= GATEWAYS_MAX:
        raise Usage(f"--gateways {options.gateways}: 0 to {GATEWAYS_MAX} are possible")
    if not 0 <= (options.mounts or 0) <= MOUNTS_MAX:
        raise Usage(f"--mounts {options.mounts}: 0 to {MOUNTS_MAX} are possible")
    if not 1 <= options.masters <= MASTERS_MAX:
        raise Usage(f"--masters {options.masters}: 1 to {MASTERS_MAX} are possible")
    options.fault_names = chosen_faults(options)
    options.seed = random.SystemRandom().randrange(1, 1 << 31) if options.seed is None else options.seed
    try:
        options.programs = programs.find_all()
    except programs.MissingProgram as problem:
        return fail(EXIT_CANNOT, problem)
    if options.masters > 1:
        options.programs["etcd"] = programs.find_etcd()
        if not options.programs["etcd"]:
            return fail(EXIT_CANNOT, "not found: etcd; install it (Debian: etcd-server), or name it in PICKET_ETCD_PROGRAM")
    if options.gateways is None:
        options.gateways = GATEWAYS if options.programs["picket-gateway"] else 0
    if options.gateways and not options.programs["picket-gateway"]:
        return fail(EXIT_CANNOT, "not found: picket-gateway; name it in PICKET_GATEWAY_PROGRAM, or use --gateways 0")
    options.no_mounts_reason = "" if options.mounts == 0 else mount_nodes.missing(options.programs["picket-mount"])
    if options.mounts and options.no_mounts_reason:
        return fail(EXIT_CANNOT, f"no mounts here: {options.no_mounts_reason}; --mounts 0 does without")
    options.workloads = chosen("workload", options.workloads, list(user_workloads(options.programs["picket-torture-worker"])))
    options.interfaces = chosen("interface", options.interfaces, list(interface_nodes.NAMES))
    options.preload = options.programs["libpicket-failpoints.so"] is not None
    options.small_disk = "disk-full" in options.fault_names
    options.arguments = arguments
    options.directory = make_directory(options)
    if not enter_sandbox(options):
        return fail(EXIT_CANNOT, f"no namespaces here: {options.network_reason}; --network loopback does without")
    if options.mounts is None:
        if not sandbox.is_inside() and not options.no_mounts_reason:
            options.no_mounts_reason = "without namespaces a killed run would leave them mounted; --mounts 2 adds them"
        options.mounts = 0 if options.no_mounts_reason else MOUNTS
    options.repro = repro_command(options)
    return execute(options)


def run_volumes(options):
    if not 1 <= options.takeovers <= TAKEOVERS_MAX:
        raise Usage(f"--takeovers {options.takeovers}: 1 to {TAKEOVERS_MAX} are possible")
    options.services = chosen("service", options.services, list(services.ALL))
    options.steps = chosen("step", options.steps, list(steps.ALL))
    if not options.services:
        raise Usage("--services: name at least one")
    picket, etcd = programs.find("picket"), programs.find_etcd()
    if not picket or not etcd:
        return fail(EXIT_CANNOT, f"not found: {'etcd (Debian: etcd-server)' if picket else 'picket'}")
    if obstacle := bridge.missing_tools() or volumes.obstacle(options.services):
        return fail(EXIT_CANNOT, obstacle)
    options.seed = random.SystemRandom().randrange(1, 1 << 31) if options.seed is None else options.seed
    options.directory = make_directory(options)
    try:
        return EXIT_OF[volumes.execute(options, picket, etcd)]
    except ledger.Violation as problem:
        return fail(EXIT_CANNOT, f"{problem}; the logs are in {options.directory}/cluster/logs")


def chosen(kind, text, known):
    if text == "all":
        return known
    names = [] if text == "none" else list(dict.fromkeys(name for name in text.split(",") if name))
    for name in names:
        if name not in known:
            raise Usage(f"{name}: no such {kind}; picket-torture --list names them")
    return names


def chosen_faults(options):
    if options.faults is not None and options.scenario is not None:
        raise Usage("--faults and --scenario both choose faults: give one")
    if options.scenario is not None:
        return scenarios.faults_of(options.scenario)
    return chosen("fault", options.faults or "all", list(faults.ALL))


def make_directory(options):
    directory = options.dir or os.path.join(os.environ.get("TMPDIR", "/tmp"),
                                            f"picket-torture-{time.strftime('%Y%m%d-%H%M%S')}-{options.seed}")
    try:
        os.makedirs(directory, exist_ok=True)
        if os.listdir(directory):
            raise Usage(f"{directory}: not empty; a run needs a directory of its own")
    except OSError as problem:
        raise Usage(f"{directory}: {problem.strerror}") from problem
    return os.path.realpath(directory)


def enter_sandbox(options):
    """False: namespaces were asked for and cannot be had. The reason why not is in the options."""
    options.network_reason = ""
    if options.network == "loopback":
        options.network_reason = "asked for"
        return True
    options.network_reason = bridge.missing_tools() or sandbox.may_enter()
    if options.network_reason:
        return options.network == "auto"
    sandbox.enter()
    return True


def execute(options):
    out = sys.stderr if options.json else sys.stdout
    print(f"seed {options.seed}, directory {options.directory}", file=out, flush=True)
    try:
        made = Run(options, lambda event: tell(event, out)).execute()
    except (SetupFailed, bridge.BridgeFailed, OSError) as problem:
        return fail(EXIT_CANNOT, f"{problem}; the logs are in {options.directory}/logs")
    return print_report(made, options.json)


def tell(event, out):
    """What happens, as it happens."""
    targets, detail = " ".join(event["targets"]), event["detail"]
    text = {
        "fault": lambda: f"{event['fault']} {targets}",
        "heal": lambda: f"{event['fault']} {targets} healed",
        "phase": lambda: f"-- {detail['phase']}",
        "violation": lambda: f"VIOLATION [{detail['invariant']}] {detail['text']}",
        "note": lambda: detail["text"],
        "node": lambda: "",
    }[event["kind"]]()
    if text:
        print(f"{event['t']:8.2f} s  {text}", file=out, flush=True)
