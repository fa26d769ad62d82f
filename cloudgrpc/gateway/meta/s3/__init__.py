"""Buckets and objects, which are folders and files in the drive of an access key."""
