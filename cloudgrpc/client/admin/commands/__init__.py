"""The subcommands of `cloudgrpc admin` that change the cluster or its database."""
