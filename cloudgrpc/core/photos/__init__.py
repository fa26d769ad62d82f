"""Rules for pictures and videos."""
