"""The gateway's side of an export."""
