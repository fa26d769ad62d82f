"""WebDAV (RFC 4918) at /dav on the port of [web]."""
