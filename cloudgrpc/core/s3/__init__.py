"""S3 rules: signatures, request bodies, object keys, metadata and listings."""
