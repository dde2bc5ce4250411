"""The configuration of the servers. Timers are short, so that faults longer than a lease fit into a run;
--production-timers leaves them as shipped."""

SHORT = {
    "master": {
        "default_chunk_size": "1MiB",
        "lease": "4s",
        "heartbeat": "500ms",
        "suspect_after": "3s",
        "dead_after": "10s",
        "soft_limit": "4s",
        "hard_limit": "12s",
        "lock_delay": "2s",
        "stale_settle": "3s",
        "orphan_grace": "1m",
        "token_key_rotation": "30s",
        "read_grace": "5s",
        "trash_retention": "30s",
        "safemode_extension": "2s",
        "repair_grace": "3s",
        "excess_settle": "5s",
    },
    "chunkserver": {"quarantine": "1m"},
}
PRODUCTION = {"master": {"default_chunk_size": "1MiB"}, "chunkserver": {}}

# What faults must outlast, in seconds.
SHORT_LEASE_S = 4
PRODUCTION_LEASE_S = 60

RESERVE = "16MiB"


def lease_seconds(production):
    return PRODUCTION_LEASE_S if production else SHORT_LEASE_S


def render(values, known):
    """A configuration file; keys that this build does not know are left out."""
    lines = [f'{key} = "{value}"' for key, value in values.items() if key in known]
    return "\n".join(lines) + "\n"


def master(directory, node, production, known):
    return render({"dir": directory, "listen": node.listen, "advertise": node.address,
                   **(PRODUCTION if production else SHORT)["master"]}, known)


def chunkserver(directory, node, masters, rack, production, known):
    return render({"dir": directory, "listen": node.listen, "advertise": node.address, "master": masters,
                   "rack": rack, "reserve": RESERVE,
                   **(PRODUCTION if production else SHORT)["chunkserver"]}, known)


def secure_gateway(host, credentials, user):
    """Hadoop RPC is open to the network of the run."""
    network = host.rpartition(".")[0] + ".0/24"
    return f'credentials = "{credentials}"\nhadoop_networks = "{network}"\nhadoop_users = "{user}"\n'


def gateway(host, ports, masters, known):
    """Deleted files skip the trash, so that disk use stays bounded with any timers."""
    addresses = {key: f"{host}:{port}" for key, port in zip(("listen", "data", "http", "s3"), ports)}
    return render({"master": masters, **addresses}, known) + "trash = false\n"
