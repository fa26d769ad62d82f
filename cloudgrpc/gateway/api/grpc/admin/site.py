"""Serve AdminService's RPCs for site settings and invitations."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import msgspec

from cloudgrpc.base import languages
from cloudgrpc.base.text.invisible_characters import clean_text
from cloudgrpc.config import Tier
from cloudgrpc.core.accounts import countries
from cloudgrpc.core.accounts.locales import Locale
from cloudgrpc.core.accounts.site import (
    CONTACT_FIELDS,
    CUSTOM_TERMS_FIELDS,
    FIELDS,
    MAX_INVITATIONS_PER_REQUEST,
    SELLER_FIELDS,
    make_change_tokens,
)
from cloudgrpc.core.sharing import email_lists
from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.accounts.site import SiteAdmin


@dataclass(kw_only=True)
class AdminSite:
    site: SiteAdmin

    async def GetSite(self, request: pb.GetSiteRequest, _admin: AdminIdentity) -> pb.SiteResponse:
        reply = await self._build_site_response(request.language)
        if request.with_countries:
            for country in countries.load_by_code().values():
                reply.countries.add(country=country.code, currency=country.currency, time_zone=country.time_zone)
        return reply

    async def SetSite(self, request: pb.SetSiteRequest, admin: AdminIdentity) -> pb.SetSiteResponse:
        before, _ = await self.site.read()
        previous_tiers = {tier.tier_id: tier for tier in before.tiers}
        for tier in request.settings.tiers:
            _complete_tier(tier, previous_tiers.get(tier.tier_id))
        await self.site.change(
            _parse_settings(request.settings), list(request.change), list(request.reset), admin, dict(request.if_match)
        )
        return pb.SetSiteResponse(success=True, site=await self._build_site_response())

    async def Announce(self, request: pb.AnnounceRequest, admin: AdminIdentity) -> pb.AnnounceResponse:
        count = await self.site.announce(
            _clean_text(request.english),
            _clean_text(request.french),
            _clean_translations(request.translations),
            admin,
            is_essential=request.essential,
        )
        return pb.AnnounceResponse(success=True, accounts=count)

    async def InviteUsers(self, request: pb.InviteUsersRequest, admin: AdminIdentity) -> pb.InviteUsersResponse:
        emails = list(request.emails)
        unrecognised = []
        if request.addresses:
            parsed = email_lists.parse(request.addresses, "addresses", MAX_INVITATIONS_PER_REQUEST)
            emails += parsed.emails
            unrecognised = parsed.unclear
        if unrecognised and not emails:
            return pb.InviteUsersResponse(success=True, not_understood=unrecognised)
        invited, enrolled = await self.site.invite(emails, admin, notify=request.notify)
        return pb.InviteUsersResponse(success=True, invited=invited, enrolled=enrolled, not_understood=unrecognised)

    async def ListInvitations(
        self, request: pb.ListInvitationsRequest, _admin: AdminIdentity
    ) -> pb.ListInvitationsResponse:
        invitations, token = await self.site.list_invitations(request.page_token)
        listed = [
            pb.InvitationInfo(email=item.email, created_at=format_rfc3339(item.created_at), created_by=item.created_by)
            for item in invitations
        ]
        people = await self.site.list_waiting() if request.with_waiting else []
        reply = pb.ListInvitationsResponse(success=True, invitations=listed, next_page_token=token)
        for person in people:
            group = reply.left_out if person.left_out_reason else reply.waiting
            group.add(
                email=person.email, shared_by_emails=person.shared_by_emails, left_out_reason=person.left_out_reason
            )
        return reply

    async def RevokeInvitation(
        self, request: pb.RevokeInvitationRequest, admin: AdminIdentity
    ) -> pb.RevokeInvitationResponse:
        await self.site.revoke_invitation(request.email, admin)
        return pb.RevokeInvitationResponse(success=True)

    async def _build_site_response(self, language: str = "") -> pb.SiteResponse:
        site, overridden = await self.site.read()
        values = msgspec.to_builtins(site) | {"logo": b""}
        settings = pb.SiteSettings(**{name: values[name] for name in FIELDS})
        for tier in settings.tiers:
            tier.price = tier.price_xaf
        terms, text = self.site.preview_terms(site, Locale(languages.best_match([language])))
        return pb.SiteResponse(
            success=True,
            settings=settings,
            overridden=overridden,
            change_tokens=make_change_tokens(site),
            logo_path=site.logo_path,
            terms=pb.TermsResponse(success=True, text=text, **terms._asdict()),
            has_no_codes=not self.site.gives_codes,
        )


def _complete_tier(tier: pb.TierSetting, previous: Tier | None) -> None:
    """Fill in `days` and `price_xaf` for clients that don't set them. `previous` is the tier before this change."""
    # If the client didn't send `days`, keep the previous duration. Otherwise, a client that doesn't support durations
    # would make the tier last forever.
    if not tier.HasField("days"):
        tier.days = previous.days if previous else 0
    # Clients receive the price as both `price` and `price_xaf`, and may change one while sending the other back
    # unchanged. Use `price` if it has changed or `price_xaf` is unset.
    is_price_changed = previous is None or tier.price != previous.price_xaf
    if not tier.price_xaf or (tier.price and is_price_changed):
        tier.price_xaf = tier.price


def _clean_text(text: str) -> str:
    return clean_text(text).strip()


def _clean_translations(translations: Mapping[str, str]) -> dict[str, str]:
    """Clean up the text for each language, and drop any that are empty."""
    return {tag.replace("-", "_"): _clean_text(text) for tag, text in translations.items() if _clean_text(text)}


def _parse_settings(settings: pb.SiteSettings) -> dict[str, Any]:
    """Convert the message to a dict keyed by site setting name, and clean up the admin's input."""
    values: dict[str, Any] = {
        "join": settings.join,
        "sells": settings.sells,
        "domains": _clean_domains(settings.domains),
        "blocked_domains": _clean_domains(settings.blocked_domains),
        "tiers": [_tier_values(tier) for tier in settings.tiers],
        "logo": settings.logo,
        "text_translations": _clean_translations(settings.text_translations),
        "terms_translations": _clean_translations(settings.terms_translations),
        "country": _clean_text(settings.country).upper(),
        "currency": _clean_text(settings.currency).upper(),
    }
    for name in (
        "name",
        "text",
        "terms_url",
        "server_countries",
        "time_zone",
        *SELLER_FIELDS,
        *CONTACT_FIELDS,
        *CUSTOM_TERMS_FIELDS,
    ):
        text = _clean_text(getattr(settings, name))
        values[name] = text if name in CUSTOM_TERMS_FIELDS else text.replace("\t", " ")
    return values


def _clean_domains(domains: Iterable[str]) -> list[str]:
    """Return the domains normalised, deduplicated and sorted. "@Example.org" becomes "example.org"."""
    return sorted({_clean_text(domain).removeprefix("@").lower() for domain in domains})


def _tier_values(tier: object) -> dict[str, Any]:
    return {name: getattr(tier, name) for name in Tier.__struct_fields__}
