"""Read the body of SEARCH (RFC 5323) and of the report `filter-files`, as far as the apps use them."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from cloudgrpc.api.http.parameters import to_number
from cloudgrpc.api.webdav import bodies
from cloudgrpc.api.webdav.headers import time_ns
from cloudgrpc.api.webdav.replies import NC, OC
from cloudgrpc.core.clock import SECOND_US
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element

DAV = "{DAV:}"
CHANGED = f"{DAV}getlastmodified"
TAKEN = f"{NC}metadata-photos-original_date_time"
MAX_RESULTS = 5000


@dataclass
class Query:
    """What is searched for. Times are microseconds since 1970, and None is no limit."""

    wanted: bodies.Wanted
    # The scope is an address below /remote.php/dav.
    scope: str = ""
    limit: int = MAX_RESULTS
    skipped: int = 0
    # A file's MIME type must begin with one of these.
    types: tuple[str, ...] = ()
    # A file's name must contain this text.
    name: str = ""
    number: int | None = None
    only_favourites: bool = False
    since: int | None = None
    before: int | None = None
    # The times are those of the last change, and not those at which a picture was taken.
    is_by_change: bool = True

    def covers(self, moment: int) -> bool:
        return (self.since is None or self.since <= moment) and (self.before is None or moment < self.before)


def search_in(body: bytes) -> Query:
    """Return what a search asks for. Conditions that no app relies on are ignored. Raises: InvalidField."""
    search = bodies.parse(body, f"{DAV}searchrequest").find(f"{DAV}basicsearch")
    if search is None:
        raise InvalidField(field="body", reason="must contain a basicsearch element")
    query = Query(bodies.wanted_by(search.iterfind(f"{DAV}select/{DAV}prop/*")))
    query.scope = search.findtext(f"{DAV}from/{DAV}scope/{DAV}href", "").strip()
    query.limit = min(MAX_RESULTS, _number(search, f"{DAV}limit/{DAV}nresults") or MAX_RESULTS)
    query.skipped = min(MAX_RESULTS, _number(search, f"{DAV}limit/{{*}}firstresult"))
    query.is_by_change = search.find(f"{DAV}orderby/{DAV}order[1]/{DAV}prop/{TAKEN}") is None
    _add(query, search.find(f"{DAV}where"))
    return query


def report_in(body: bytes) -> Query:
    """Return what the report asks for. Its only other rule is for tags, which no file has. Raises: InvalidField."""
    report = bodies.parse(body, f"{OC}filter-files")
    query = Query(bodies.wanted_by(report.iterfind(f"{DAV}prop/*")))
    query.only_favourites = report.find(f"{OC}filter-rules/{OC}favorite") is not None
    return query


def _add(query: Query, conditions: Element | None) -> None:
    """Add the comparisons in a tree of conditions to the query."""
    for one in () if conditions is None else conditions:
        operator = one.tag.removeprefix(DAV)
        name = next((prop.tag for prop in one.iterfind(f"{DAV}prop/*")), "")
        # Both operators are treated alike, because apps use `or` only to join types.
        if operator in {"and", "or"}:
            _add(query, one)
        else:
            _compare(query, operator, name, one.findtext(f"{DAV}literal", "").strip())


def _compare(query: Query, operator: str, name: str, value: str) -> None:
    """Add one comparison of the property `name` with `value` to the query. Unknown properties are ignored.

    A comparison of times counts only for the time by which the results are ordered. "%" is the wildcard of `like`.
    """
    is_time = name == (CHANGED if query.is_by_change else TAKEN)
    if name == f"{DAV}getcontenttype":
        query.types += (value.partition("%")[0].lower(),)
    elif name == f"{DAV}displayname":
        query.name = value.strip("%")
    elif name == f"{OC}fileid":
        # Clients also send the value of `oc:id` here, which begins with the number.
        query.number = to_number(value.partition("oc")[0], "fileid")
    elif name == f"{OC}favorite":
        query.only_favourites = True
    elif is_time and operator in {"gt", "gte"}:
        # Apps know only whole seconds.
        query.since = _moment(value) + (SECOND_US if operator == "gt" else 0)
    elif is_time and operator in {"lt", "lte"}:
        query.before = _moment(value) + (SECOND_US if operator == "lte" else 0)


def _number(search: Element, path: str) -> int:
    return to_number(search.findtext(path, "").strip() or "0", "limit")


def _moment(text: str) -> int:
    """Read seconds since 1970, or a date of HTTP or ISO 8601."""
    if (moment_ns := time_ns(text)) is not None:
        return moment_ns // 10**9 * SECOND_US
    try:
        moment = datetime.fromisoformat(text)
    except ValueError as error:
        raise InvalidField(field="literal", reason="must be a date or a Unix timestamp in seconds") from error
    return int(moment.replace(tzinfo=moment.tzinfo or UTC).timestamp()) * SECOND_US
