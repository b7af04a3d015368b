"""The old system and the SDK's script for import_check.py."""
