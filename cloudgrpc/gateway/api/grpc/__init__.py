"""The gRPC services, and the interceptors that every request passes through. The HTTP routes call the same services."""
