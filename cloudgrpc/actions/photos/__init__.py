"""What the gateway does with pictures and videos."""
