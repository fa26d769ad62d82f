"""Authorise and meter public downloads, whichever route they use."""
