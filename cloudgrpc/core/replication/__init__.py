"""Rules for chunk replication: placement, repair, scrubbing and consistency checks."""
