"""A storage node: its process, its gRPC service, and the `stores` that keep its chunks on a disk or in a bucket.

A node knows no keys or file names. It may import `common` and the folders below it, but never `gateway` or `client`.
"""
