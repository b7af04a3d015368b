"""Transfers of the state, backups and buckets under faults. They need root, and ROOST_BINARY."""
