"""Sharing rules: recipient consent, and parsing pasted lists of email addresses."""
