"""WebDAV rules (RFC 4918) for locks and conditional requests."""
