"""Parse the bodies of SEARCH requests (RFC 5323) and `filter-files` reports. Only covers what the apps use."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import InvalidField
from cloudgrpc.gateway.api.http.parameters import parse_number
from cloudgrpc.gateway.api.webdav import bodies
from cloudgrpc.gateway.api.webdav.headers import time_ns
from cloudgrpc.gateway.api.webdav.replies import NC, OC

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element

DAV = "{DAV:}"
MODIFIED_PROPERTY = f"{DAV}getlastmodified"
TAKEN_PROPERTY = f"{NC}metadata-photos-original_date_time"
MAX_RESULTS = 5000


@dataclass
class SearchQuery:
    """Search criteria. Times are in microseconds since 1970, and None means no limit."""

    requested: bodies.RequestedProperties
    # A URL path under /remote.php/dav.
    scope: str = ""
    limit: int = MAX_RESULTS
    skipped: int = 0
    # MIME type prefixes. A file must match one of them.
    types: tuple[str, ...] = ()
    # Text that the file name must contain.
    name: str = ""
    number: int | None = None
    only_favourites: bool = False
    since: int | None = None
    before: int | None = None
    # Whether the times refer to when a file was last modified, rather than when a photo was taken.
    is_by_change: bool = True

    def covers(self, moment: int) -> bool:
        return (self.since is None or self.since <= moment) and (self.before is None or moment < self.before)


def parse_search(body: bytes) -> SearchQuery:
    """Parse a SEARCH body, ignoring conditions that no app relies on. Raises: InvalidField."""
    search = bodies.parse(body, f"{DAV}searchrequest").find(f"{DAV}basicsearch")
    if search is None:
        raise InvalidField(field="body", reason="must contain a basicsearch element")
    query = SearchQuery(bodies.parse_property_names(search.iterfind(f"{DAV}select/{DAV}prop/*")))
    query.scope = search.findtext(f"{DAV}from/{DAV}scope/{DAV}href", "").strip()
    query.limit = min(MAX_RESULTS, _read_number(search, f"{DAV}limit/{DAV}nresults") or MAX_RESULTS)
    query.skipped = min(MAX_RESULTS, _read_number(search, f"{DAV}limit/{{*}}firstresult"))
    query.is_by_change = search.find(f"{DAV}orderby/{DAV}order[1]/{DAV}prop/{TAKEN_PROPERTY}") is None
    _add_conditions(query, search.find(f"{DAV}where"))
    return query


def parse_report(body: bytes) -> SearchQuery:
    """Parse a `filter-files` report. Raises: InvalidField.

    Only the favourites rule is supported. The only other rule filters by tag, and our files don't have tags.
    """
    report = bodies.parse(body, f"{OC}filter-files")
    query = SearchQuery(bodies.parse_property_names(report.iterfind(f"{DAV}prop/*")))
    query.only_favourites = report.find(f"{OC}filter-rules/{OC}favorite") is not None
    return query


def _add_conditions(query: SearchQuery, conditions: Element | None) -> None:
    """Add the comparisons in a tree of conditions to the query."""
    for condition in () if conditions is None else conditions:
        operator = condition.tag.removeprefix(DAV)
        name = next((prop.tag for prop in condition.iterfind(f"{DAV}prop/*")), "")
        # Treat both operators the same, because the apps only use `or` to combine types.
        if operator in {"and", "or"}:
            _add_conditions(query, condition)
        else:
            _add_comparison(query, operator, name, condition.findtext(f"{DAV}literal", "").strip())


def _add_comparison(query: SearchQuery, operator: str, name: str, value: str) -> None:
    """Add a comparison between the property `name` and `value` to the query. Ignore unknown properties.

    A time comparison only applies if the results are sorted by that time. "%" is the wildcard for `like`.
    """
    is_time = name == (MODIFIED_PROPERTY if query.is_by_change else TAKEN_PROPERTY)
    if name == f"{DAV}getcontenttype":
        query.types += (value.partition("%")[0].lower(),)
    elif name == f"{DAV}displayname":
        query.name = value.strip("%")
    elif name == f"{OC}fileid":
        # Clients may also send the `oc:id` value here, which starts with the file's number.
        query.number = parse_number(value.partition("oc")[0], "fileid")
    elif name == f"{OC}favorite":
        query.only_favourites = True
    elif is_time and operator in {"gt", "gte"}:
        # The apps only work in whole seconds.
        query.since = _parse_timestamp(value) + (SECOND_US if operator == "gt" else 0)
    elif is_time and operator in {"lt", "lte"}:
        query.before = _parse_timestamp(value) + (SECOND_US if operator == "lte" else 0)


def _read_number(search: Element, path: str) -> int:
    return parse_number(search.findtext(path, "").strip() or "0", "limit")


def _parse_timestamp(text: str) -> int:
    """Parse a Unix timestamp in seconds, an HTTP date or an ISO 8601 date into microseconds since 1970."""
    if (timestamp_ns := time_ns(text)) is not None:
        return timestamp_ns // 10**9 * SECOND_US
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError as error:
        raise InvalidField(field="literal", reason="must be a date or a Unix timestamp in seconds") from error
    return int(parsed.replace(tzinfo=parsed.tzinfo or UTC).timestamp()) * SECOND_US
