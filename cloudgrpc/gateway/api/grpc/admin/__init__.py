"""AdminService, the gRPC service for admins, with one module per topic."""
