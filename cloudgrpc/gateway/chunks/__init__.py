"""What the gateway does with chunks on their way to and from nodes: encryption, replication and caching."""
