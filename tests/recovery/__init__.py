"""Fault tests of snapshot transfers, backups and buckets. They need root and ROOST_BINARY."""
