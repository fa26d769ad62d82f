"""The `cloudgrpc shell` subcommand: a command line for users to manage their files, from a prompt or a script."""
