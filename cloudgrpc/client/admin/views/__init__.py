"""The read-only views that `cloudgrpc admin` prints for options such as --status and --users."""
