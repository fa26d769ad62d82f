"""The rules of WebDAV (RFC 4918) for locks and conditional requests."""
