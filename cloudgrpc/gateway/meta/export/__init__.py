"""Export metadata: what the gateway records, and the export command's private databases."""
