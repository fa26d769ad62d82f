"""The gRPC services of users and nodes, with one module each."""
