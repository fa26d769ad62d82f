"""Chunk replication: repair, scrubbing, rebalancing and garbage collection."""
