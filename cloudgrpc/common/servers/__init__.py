"""What the gateway and node processes share: the event loop, listeners, interceptors, health checks and metrics."""
