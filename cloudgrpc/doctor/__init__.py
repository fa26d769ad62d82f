"""`cloudgrpc doctor`: check this machine, the settings, and the servers that the settings name."""
