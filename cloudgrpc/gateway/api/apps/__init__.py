"""What Nextcloud's sync apps need besides WebDAV: sign-in, capabilities, and the routes used by the mobile apps."""
