"""The gRPC services for users and nodes, one per module."""
