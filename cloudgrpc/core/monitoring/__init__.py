"""Cluster health, admin warnings and estimates of remaining time."""
