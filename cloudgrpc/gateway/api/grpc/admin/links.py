"""Serve AdminService's RPCs for public links. Admins can only open links that have been reported."""

from __future__ import annotations

from dataclasses import asdict, dataclass
from typing import TYPE_CHECKING

from cloudgrpc.core.units import format_rfc3339
from cloudgrpc.gateway.api.grpc.services.links import serialize_link_info
from cloudgrpc.gateway.meta.links.reports import ListedReport, ModerationDecision
from cloudgrpc.pb import cloud_storage_pb2 as pb

if TYPE_CHECKING:
    from cloudgrpc.core.accounts.admin_roles import AdminIdentity
    from cloudgrpc.gateway.actions.links.links import PublicLinks

# Maximum paths per report, so that 200 reports fit in one message.
MAX_PATHS = 5


@dataclass(kw_only=True)
class AdminLinks:
    links: PublicLinks

    async def ListAllLinks(self, request: pb.ListAllLinksRequest, _admin: AdminIdentity) -> pb.ListAllLinksResponse:
        links, token = await self.links.list_all(request.user, request.link, request.page_size, request.page_token)
        return pb.ListAllLinksResponse(success=True, links=map(serialize_link_info, links), next_page_token=token)

    async def EndLinks(self, request: pb.EndLinksRequest, admin: AdminIdentity) -> pb.EndLinksResponse:
        disabled = await self.links.disable_as_admin(request.user, request.link, admin.name)
        return pb.EndLinksResponse(success=True, ended=disabled)

    async def ListReports(self, request: pb.ListReportsRequest, _admin: AdminIdentity) -> pb.ListReportsResponse:
        reports, busiest = await self.links.list_reports(request.user)
        return pb.ListReportsResponse(
            success=True,
            reports=map(_serialize_link_report, reports),
            busiest=[pb.LinkTraffic(**asdict(traffic)) for traffic in busiest],
        )

    async def HandleReport(self, request: pb.HandleReportRequest, admin: AdminIdentity) -> pb.HandleReportResponse:
        decision = ModerationDecision(action=request.action, reason=request.reason, paths=list(request.paths))
        result = await self.links.handle_report(request.link, decision, admin.name)
        url = self.links.get_review_url(result.link_id) if request.action == "review" else ""
        return pb.HandleReportResponse(success=True, url=url, blocked_count=result.blocked_count)


def _serialize_link_report(listed: ListedReport) -> pb.LinkReport:
    report = listed.report
    return pb.LinkReport(
        link_id=report.link_id,
        name=report.name,
        owner_email=report.account.email,
        notes=report.notes.splitlines(),
        paths=listed.paths[:MAX_PATHS],
        count=report.count,
        reported_at=format_rfc3339(report.reported_at),
        is_open=report.is_open,
        is_taken_down=report.is_taken_down,
        are_links_suspended=report.account.are_links_suspended,
    )
