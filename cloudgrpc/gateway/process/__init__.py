"""The gateway process: its components, certificates, startup and shutdown."""
