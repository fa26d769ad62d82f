"""Serve AdminService's RPCs for public links. Operators can open only links that were reported."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from cloudgrpc.api.grpc.services.links import link_info
from cloudgrpc.core.units import rfc3339
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.actions.links.links import Links
    from cloudgrpc.core.accounts.operators import Operator


@dataclass(kw_only=True)
class AdminLinks:
    links: Links

    async def ListAllLinks(self, request: pb.ListAllLinksRequest, _operator: Operator) -> pb.ListAllLinksResponse:
        found, token = await self.links.everybodys(request.user, request.link, request.page_size, request.page_token)
        return pb.ListAllLinksResponse(success=True, links=map(link_info, found), next_page_token=token)

    async def EndLinks(self, request: pb.EndLinksRequest, operator: Operator) -> pb.EndLinksResponse:
        ended = await self.links.end_as_operator(request.user, request.link, operator.name)
        return pb.EndLinksResponse(success=True, ended=ended)

    async def ListReports(self, request: pb.ListReportsRequest, _operator: Operator) -> pb.ListReportsResponse:
        reports, busiest = await self.links.reports(request.user)
        response = pb.ListReportsResponse(success=True)
        for one in reports:
            same = {name: getattr(one, name) for name in ("link_id", "name", "count", "is_open", "is_taken_down")}
            owner = {"owner_email": one.account.email, "are_links_suspended": one.account.are_links_suspended}
            response.reports.add(notes=one.notes.splitlines(), reported_at=rfc3339(one.reported_at), **same, **owner)
        for email, today_bytes, sent_bytes in busiest:
            response.busiest.add(email=email, today_bytes=today_bytes, sent_bytes=sent_bytes)
        return response

    async def HandleReport(self, request: pb.HandleReportRequest, operator: Operator) -> pb.HandleReportResponse:
        url = await self.links.handle_report(request.link, request.action, request.reason, operator.name)
        return pb.HandleReportResponse(success=True, url=url)
