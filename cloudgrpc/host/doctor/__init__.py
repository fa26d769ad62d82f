"""`cloudgrpc doctor`: check this machine, the settings, and the servers they refer to."""
