"""Shares of files and folders between people."""
