"""Admit and meter what strangers download, by whichever route they come."""
