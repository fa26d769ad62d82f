"""Bring the rows that an earlier release stored up to today's schema.

The numbered files are the migrations, which are loaded by path. `old_backups` runs them on a backup or a change log,
and `backfills` derives what needs application code.
"""
