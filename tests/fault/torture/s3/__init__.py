"""An S3 client, and a workload of racing conditional PUTs."""
