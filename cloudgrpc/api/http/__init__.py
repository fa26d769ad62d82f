"""The HTTP endpoints: the page and its calls, transfers, public links, the console, Campay's webhook, monitoring."""
