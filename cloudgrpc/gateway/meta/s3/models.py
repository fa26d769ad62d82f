"""Database tables for S3."""

from __future__ import annotations

from peewee import ForeignKeyField, TextField

from cloudgrpc.gateway.meta.models import Table
from cloudgrpc.gateway.meta.transfers.models import Upload


class S3Upload(Table):
    """The object that a multipart upload is for. Like the upload, it's kept after completion in case of a retry."""

    upload_id: str
    upload = ForeignKeyField(Upload, primary_key=True, on_delete="CASCADE")
    # The upload ID that the client knows.
    name = TextField()
    bucket = TextField()
    object_key = TextField()
    # In the same form as `Version.s3_metadata`. It has an ETag once the upload is complete.
    s3_metadata = TextField()

    class Meta:
        table_name = "s3_upload"
