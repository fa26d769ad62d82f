"""The admin console: AdminService for browsers, served under /admin."""
