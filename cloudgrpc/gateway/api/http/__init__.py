"""HTTP endpoints: the web app and its API, transfers, public links, admin console, Campay webhook and monitoring."""
