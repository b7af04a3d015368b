"""What the check and the benchmark of files in a bucket share."""
