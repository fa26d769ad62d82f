"""The gRPC services, and the interceptors that every call passes. The HTTP routes call the same services."""
