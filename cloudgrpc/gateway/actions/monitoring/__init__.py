"""Collect monitoring data for admins: health, throughput and totals."""
