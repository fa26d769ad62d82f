"""gRPC connections with TLS, and fast encoding of messages that contain file data."""
