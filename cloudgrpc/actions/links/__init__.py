"""Public links, as their owners, their visitors and operators use them."""
