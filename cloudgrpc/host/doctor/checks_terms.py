"""Check that a production server has terms for customers to accept, and that they identify the seller."""

lazy from collections.abc import Iterator

from cloudgrpc.common.language import tr
from cloudgrpc.host.doctor.findings import DoctorFinding, make_note, make_ok, make_problem
lazy from cloudgrpc.pb import cloud_storage_pb2 as pb

# The site settings required to complete the terms template.
REQUIRED_SETTINGS = ("server_countries", "seller_name", "seller_address", "contact_email")


def run_checks(site: pb.SiteSettings, *, is_selling: bool) -> Iterator[DoctorFinding]:
    """Yield one finding about the terms. Missing terms are only an error on a server that sells storage."""
    if site.terms_en or site.terms_fr or site.terms_translations:
        yield make_ok("terms", tr("users are asked to accept your custom terms"))
        return

    # A server that doesn't sell storage, such as a family's, doesn't need terms.
    if not site.sells:
        if site.server_countries:
            yield make_ok("terms", tr("using the terms template"))
        else:
            yield make_ok("terms", tr("no terms published"))
        return

    missing = [name for name in REQUIRED_SETTINGS if not getattr(site, name)]
    if not missing:
        yield make_note(
            "terms",
            tr("using the terms template"),
            tr("Have a lawyer review the template, then save the result as your custom terms."),
        )
        return

    # The template takes effect as soon as the server countries are set.
    problem = (
        tr("some details are missing from the terms")
        if site.server_countries
        else tr("there are no terms for customers to accept")
    )
    options = " ".join(f"--{name.replace('_', '-')} …" for name in missing)
    make_finding = make_problem if is_selling else make_note
    yield make_finding("terms", problem, tr("Run: {cloudgrpc:admin site set} {options}", options=options))
