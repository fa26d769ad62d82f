"""The stores that keep a node's chunks: a folder on a disk, or a prefix in an object store."""
