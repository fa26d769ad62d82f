"""The `admin` subcommands that work on the database while no gateway is running."""
