"""The S3 API, served for signed requests on the [web] port."""
