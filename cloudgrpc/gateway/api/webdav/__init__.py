"""WebDAV (RFC 4918), served at /dav on the [web] port."""
