"""The workload that uses the same names through all interfaces."""
