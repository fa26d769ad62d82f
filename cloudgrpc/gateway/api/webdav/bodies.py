"""Parse the XML bodies of PROPFIND, PROPPATCH and LOCK requests.

Invalid XML raises InvalidField. Names have the form {namespace}name.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import TYPE_CHECKING, NoReturn
from xml.etree.ElementTree import Element, TreeBuilder, tostring
from xml.parsers import expat

from cloudgrpc.core.webdav.locks import LockOptions
from cloudgrpc.errors import InvalidField

if TYPE_CHECKING:
    from collections.abc import Iterable

MAX_BYTES = 64 << 10
MAX_LEVELS = 32

# Attributes also count towards this limit.
MAX_ELEMENTS = 2500

# These need limits because a listing repeats the requested property names and the lock owners for every entry.
MAX_NAME_CHARS = 512
MAX_TOTAL_NAME_CHARS = 16 << 10
MAX_OWNER_CHARS = 1024
XML_LANG = "{http://www.w3.org/XML/1998/namespace}lang"


@dataclass(frozen=True)
class RequestedProperties:
    """The properties requested by a PROPFIND."""

    names: tuple[str, ...] = ()
    # Whether the default properties were requested in addition to `names`.
    is_all: bool = False
    has_values: bool = True


# Cached because a client sends the same body every time.
@lru_cache(maxsize=32)
def parse_propfind(body: bytes) -> RequestedProperties:
    """Return the properties that a PROPFIND body requests. An empty body means all of them (RFC 4918)."""
    if not body.strip():
        return RequestedProperties(is_all=True)
    root = parse(body, "{DAV:}propfind")
    if root.find("{DAV:}propname") is not None:
        return RequestedProperties(is_all=True, has_values=False)
    is_all = root.find("{DAV:}allprop") is not None
    if not is_all and root.find("{DAV:}prop") is None:
        _reject("must contain prop, allprop or propname")
    return parse_property_names(root.iterfind("{DAV:}include/*" if is_all else "{DAV:}prop/*"), is_all=is_all)


def parse_property_names(elements: Iterable[Element], *, is_all: bool = False) -> RequestedProperties:
    names = tuple(dict.fromkeys(element.tag for element in elements))
    if sum(map(len, names)) > MAX_TOTAL_NAME_CHARS:
        _reject("requests too many properties")
    return RequestedProperties(names, is_all)


def parse_proppatch(body: bytes) -> dict[str, Element | None]:
    """Return each property's new value from a PROPPATCH body, or None if the property is being removed.

    If a property appears more than once, the last instruction wins.
    """
    root = parse(body, "{DAV:}propertyupdate")
    changes = {
        element.tag: element if instruction.tag == "{DAV:}set" else None
        for instruction in root
        if instruction.tag in {"{DAV:}set", "{DAV:}remove"}
        for element in instruction.iterfind("{DAV:}prop/*")
    }
    if not changes:
        _reject("must set or remove a property")
    # A value inherits xml:lang from its ancestors.
    for parent in (root, *root, *root.iterfind("*/*")):
        for child in parent if XML_LANG in parent.attrib else ():
            child.attrib.setdefault(XML_LANG, parent.attrib[XML_LANG][:MAX_NAME_CHARS])
    return changes


def parse_lock(body: bytes, seconds: int, *, is_deep: bool) -> LockOptions:
    """Return the lock that a LOCK body requests. If `is_deep`, it also covers everything inside a folder."""
    root = parse(body, "{DAV:}lockinfo")
    scopes = [element.tag for element in root.iterfind("{DAV:}lockscope/*")]
    if scopes not in (["{DAV:}exclusive"], ["{DAV:}shared"]) or root.find("{DAV:}locktype/{DAV:}write") is None:
        _reject("must request an exclusive or shared write lock")
    owner = root.find("{DAV:}owner")
    owner_xml = "" if owner is None else serialize(owner)
    if len(owner_xml) > MAX_OWNER_CHARS:
        _reject(f"must have an owner element of at most {MAX_OWNER_CHARS} characters")
    return LockOptions(scopes == ["{DAV:}exclusive"], is_deep, owner_xml, seconds)


def serialize(element: Element) -> str:
    """Serialise an element as XML, including its own namespace declarations."""
    element.tail = None
    return tostring(element, encoding="unicode").replace("\r", "&#13;")


def parse(body: bytes, root_name: str) -> Element:
    """Parse an XML body and check the name of its root element."""
    root = parse_xml(body, MAX_ELEMENTS)
    if root.tag != root_name:
        _reject(f"must be a {root_name.rpartition('}')[2]} element")
    return root


def parse_xml(body: bytes, max_elements: int) -> Element:
    """Parse an XML body that has no entities.

    This uses expat directly, because ElementTree's parser can't be stopped before it expands entities.
    """
    builder = TreeBuilder()
    open_names = list[str]()
    elements = 0

    def start(name: str, attributes: dict[str, str]) -> None:
        nonlocal elements
        elements += 1 + len(attributes)
        if elements > max_elements:
            _reject(f"must not have more than {max_elements} elements")
        open_names.append(_qualify_name(name))
        if len(open_names) > MAX_LEVELS:
            _reject(f"must not be nested more than {MAX_LEVELS} levels deep")
        builder.start(open_names[-1], {_qualify_name(key): value for key, value in attributes.items()})

    parser = expat.ParserCreate(namespace_separator="}")
    parser.StartDoctypeDeclHandler = lambda *_: _reject("must not contain a document type declaration")
    parser.StartElementHandler = start
    parser.EndElementHandler = lambda _: builder.end(open_names.pop())
    parser.CharacterDataHandler = builder.data
    try:
        parser.Parse(body, True)
    except (expat.ExpatError, LookupError, ValueError) as error:
        # An unknown encoding raises LookupError or ValueError.
        raise InvalidField(field="body", reason=f"isn't valid XML ({error})") from error
    return builder.close()


def _qualify_name(name: str) -> str:
    if len(name) > MAX_NAME_CHARS:
        _reject(f"must not contain names longer than {MAX_NAME_CHARS} characters")
    return f"{{{name}" if "}" in name else name


def _reject(reason: str) -> NoReturn:
    raise InvalidField(field="body", reason=reason)
