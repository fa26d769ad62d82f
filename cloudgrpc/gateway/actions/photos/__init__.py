"""Gateway operations on photos and videos."""
