"""Check for production that customers have terms to accept, and know whose they are."""

from collections.abc import Iterator

from cloudgrpc.doctor.findings import Finding, note, ok, wrong
from cloudgrpc.pb import cloud_storage_pb2 as pb

NEEDED = ("server_countries", "seller_name", "seller_address", "contact_email")


def judge(site: pb.SiteSettings, *, is_selling: bool) -> Iterator[Finding]:
    missing = [f"--{name.replace('_', '-')} …" for name in NEEDED if not getattr(site, name)]
    if site.terms_en or site.terms_fr:
        yield ok("terms", "customers accept your own text")
    elif missing:
        words = "the terms lack details" if site.server_countries else "customers have no terms to accept"
        yield (wrong if is_selling else note)("terms", words, f"Run: cloudgrpc admin site set {' '.join(missing)}")
    else:
        yield note("terms", "the template is in force", "Let a lawyer read it, and save the result as your own text.")
