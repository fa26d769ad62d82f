"""The operators' console: AdminService for browsers, below /admin."""
