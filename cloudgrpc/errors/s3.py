"""S3-specific errors. S3 clients act on Amazon's error codes, so each error includes one."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import BadInput, CloudError, Exit, Missing, NotNow, NotSignedIn, Status


class S3Error(CloudError):
    words = "{reason}"
    shown_in = Shown.IN_ENGLISH
    s3_code: str
    reason: str


class S3RequestInvalid(S3Error, BadInput):
    code = "object_request_invalid"
    hint = "Nothing was changed."


class S3SignatureInvalid(S3Error, NotSignedIn):
    code = "request_signature_invalid"
    hint = "Check the app's access key ID and secret access key, and the computer's clock."


class S3Missing(S3Error, Missing):
    code = "object_not_found"
    hint = "Names are case-sensitive and must match exactly."


class S3Conflict(S3Error, NotNow):
    code = "object_conflict"
    hint = "Buckets and prefixes are folders, which you can manage in the web app."


class S3NotImplemented(S3Error):
    code = "object_feature_unsupported"
    hint = "See the S3 page in the manual for supported features."
    status = Status.UNIMPLEMENTED
    exit_code = Exit.FAILED
    s3_code: str = "NotImplemented"
