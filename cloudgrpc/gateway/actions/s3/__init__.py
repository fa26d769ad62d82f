"""Drive operations for S3 clients."""
