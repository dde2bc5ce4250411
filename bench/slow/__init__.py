"""Emulated disks and links, and the rows that bench/disks measures on them."""
