"""Match incoming transactions against claims, and warn about discrepancies."""
