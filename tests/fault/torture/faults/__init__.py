"""Every fault, by name."""

from . import clock, disaster, disk, group, load, metadata, network, operations, process, rot, scatter

MODULES = (process, network, disk, load, rot, scatter, metadata, clock, operations, group, disaster)
ALL = {fault.name: fault for module in MODULES for fault in module.FAULTS}
