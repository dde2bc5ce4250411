"""The workload on erasure-coded files."""
