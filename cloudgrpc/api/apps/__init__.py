"""What Nextcloud's sync apps need besides WebDAV: signing in, capabilities, and the routes of the phones."""
