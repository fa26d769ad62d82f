"""AdminService, the gRPC service of operators, with one module for each topic."""
