"""Files that are closed without a sync, and the snapshots that must show them."""
