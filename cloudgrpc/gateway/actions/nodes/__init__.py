"""Storage nodes: joining, health, certificates and removal."""
