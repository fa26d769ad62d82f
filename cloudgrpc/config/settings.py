"""Define every setting and its default. config.toml documents them, and a test keeps the two in sync."""

from __future__ import annotations

import ipaddress
import re
from datetime import timedelta, timezone
from pathlib import Path
from typing import Annotated
from urllib.parse import urlsplit

from msgspec import Meta, Struct

from cloudgrpc.config.urls import parse_server_url

GMAIL_APP_PASSWORD_LENGTH = 16
GOOGLE_ISSUER = "https://accounts.google.com"

Port = Annotated[int, Meta(ge=1, le=65535)]
Seconds = Annotated[float, Meta(gt=0, le=100 * 365 * 86400)]
Rate = Annotated[int, Meta(ge=1, le=1_000_000_000)]
MibPerSecond = Annotated[float, Meta(gt=0, le=100_000)]
Days = Annotated[float, Meta(gt=0, le=100 * 365)]
Text = Annotated[str, Meta(min_length=1, max_length=4096)]
Texts = tuple[str, ...]

# A pattern's description completes the error message "must be ...". Patterns that just list choices don't need one.
Url = Annotated[str, Meta(pattern=r"^(https?://\S+)?$", description="a URL starting with https:// or http://")]
# Checked with `parse_server_url` instead of a pattern.
PublicUrl = Annotated[str, Meta(description='a URL without a path, such as "https://drive.example.org"')]
Header = Annotated[str, Meta(pattern=r"^([\w-]+:[ -~]+)?$", description='a header such as "Authorization: Bearer abc"')]
Host = Annotated[
    str,
    Meta(
        pattern=r"^([A-Za-z0-9._-]{0,253}|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$",
        description="a hostname or IP address, without a port",
    ),
]
Prefixes = tuple[
    Annotated[
        str,
        Meta(
            pattern="^[0-9]{1,9}(-[0-9]{1,9})?$",
            description='a quoted phone number prefix, such as "67" or "650-654"',
        ),
    ],
    ...,
]
Pause = Annotated[float, Meta(gt=0, le=86400)]  # seconds

MIB = 1 << 20
GIB = 1 << 30

# These apply wherever no country or currency is specified. Stored settings and prices rely on them.
DEFAULT_COUNTRY = "CM"
DEFAULT_CURRENCY = "XAF"

# The default for `[links] daily_mb` on a reachable gateway.
DEFAULT_DAILY_LINK_MB = 102_400


def is_home_url(url: str) -> bool:
    """Return whether `url` is plain HTTP to another machine, at an address or name the internet can't reach."""
    parts = parse_server_url(url)
    if parts is None or parts.scheme != "http" or is_this_machine(parts.host):
        return False
    host = parts.host
    try:
        return not ipaddress.ip_address(host).is_global
    except ValueError:
        return is_private_name(host)


def is_private_name(host: str) -> bool:
    """Return whether a hostname can only be resolved on a private network."""
    return "." not in host or host.endswith((".local", ".lan", ".home", ".home.arpa", ".internal", ".fritz.box"))


def is_this_machine(host: str) -> bool:
    try:
        return host == "localhost" or ipaddress.ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return False


def is_local_http_url(url: str) -> bool:
    """Return whether `url` is plain HTTP to this machine."""
    match = re.match(r"http://\[?([\w.:]+?)\]?(:[0-9]+)?(/|\Z)", url)
    return match is not None and is_this_machine(match[1])


class Data(Struct, frozen=True, forbid_unknown_fields=True):
    """This machine's data folder."""

    folder: Text = "cloudgrpc-data"


class Gateway(Struct, frozen=True, forbid_unknown_fields=True):
    """The gateway's address, and how it identifies clients."""

    host: Text = "127.0.0.1"
    port: Port = 50051
    trusted_proxies: Texts = ()
    behind_proxy: bool = False
    digest_key: str = ""
    processes: Annotated[int, Meta(ge=1, le=32)] = 1
    number: Annotated[int, Meta(ge=1, le=32)] = 1

    @property
    def has_proxy(self) -> bool:
        return self.behind_proxy or bool(self.trusted_proxies)

    @property
    def hosts(self) -> list[str]:
        """The addresses this machine's proxy uses to reach each gateway process."""
        return [f"127.0.0.{number}" for number in range(1, self.processes + 1)]

    def get_listen_host(self, host: str) -> str:
        """Return the address this gateway process listens on, given the configured `host`.

        Additional processes use the same ports on other loopback addresses.
        """
        return host if self.number == 1 else self.hosts[self.number - 1]


class Database(Struct, frozen=True, forbid_unknown_fields=True):
    """PostgreSQL if a host is set, otherwise SQLite in the data folder."""

    host: str = ""
    port: Port = 5432
    name: Text = "cloudgrpc"
    user: Text = "cloudgrpc"
    password: str = ""
    sslmode: Annotated[str, Meta(pattern="^(|disable|allow|prefer|require|verify-ca|verify-full)$")] = ""
    ca_file: str = ""
    target_session_attrs: Annotated[str, Meta(pattern="^(|any|read-write|primary)$")] = ""
    wait_at_start: bool = True
    lock_timeout_s: Pause = 30
    idle_timeout_s: Pause = 15
    statement_timeout_s: Pause = 600
    scan_timeout_s: Pause = 21600

    @property
    def servers(self) -> list[tuple[str, int]]:
        """The host and port of each database server listed in `host`."""
        servers = []
        for entry in map(str.strip, self.host.split(",")):
            with_port = re.fullmatch(r"(\[.+\]|[^:/]+):([0-9]{1,9})", entry)
            host, port = (with_port[1], int(with_port[2])) if with_port else (entry, self.port)
            servers.append((host.strip("[]"), port))
        return servers


class Cluster(Struct, frozen=True, forbid_unknown_fields=True):
    """Authentication, replication and timeouts between the gateway and its nodes."""

    secret: str = ""
    secret_file: str = ""
    old_secrets: Texts = ()
    allow_plaintext: bool = False
    listen: str = ""
    gateway_host: Annotated[
        str, Meta(pattern=r"^[A-Za-z0-9.-]{0,253}$", description="a hostname or IPv4 address, without a port")
    ] = ""
    replication_factor: Annotated[int, Meta(ge=1, le=16)] = 2
    accepted_copies: Annotated[int, Meta(ge=0, le=16)] = 0
    write_quorum: Annotated[int, Meta(ge=1, le=16)] = 2
    heartbeat_s: Seconds = 5
    offline_after_s: Seconds = 15
    node_timeout_s: Seconds = 10
    least_health: Annotated[float, Meta(ge=0, le=1)] = 0.3
    proof_s: Annotated[float, Meta(ge=0, le=86400)] = 3600


class Encryption(Struct, frozen=True, forbid_unknown_fields=True):
    """Encryption of stored files."""

    at_rest: bool = True
    compress: bool = True
    master_key: str = ""
    master_key_file: str = ""
    old_master_keys: Texts = ()
    background_mib_s: MibPerSecond = 32


class Tls(Struct, frozen=True, forbid_unknown_fields=True):
    """The gateway's client-facing certificate, and the lifetime of certificates issued by the cluster."""

    certificate_file: str = ""
    key_file: str = ""
    ca_file: str = ""
    certificate_days: Days = 90


class Node(Struct, frozen=True, forbid_unknown_fields=True):
    """A storage node's disk, zone and ports."""

    gateways: str = ""
    address: str = ""
    disk_reserve_mb: Annotated[int, Meta(ge=0, le=1_000_000_000)] = 256
    disk_grows: bool = False
    zone: Annotated[
        str,
        Meta(
            pattern=r"^([A-Za-z0-9][A-Za-z0-9._-]{0,62})?$",
            description='a name of up to 63 letters, digits, dots, hyphens or underscores, such as "douala-1"',
        ),
    ] = ""
    http_port: Annotated[int, Meta(ge=0, le=65535)] = 0
    repair_mib_s: Annotated[float, Meta(ge=0, le=100_000)] = 0
    scrub_mib_s: Annotated[float, Meta(ge=0, le=100_000)] = 0
    upkeep_hours: Annotated[
        str,
        Meta(pattern=r"^(([01]?[0-9]|2[0-4])-([01]?[0-9]|2[0-4]))?$", description='a range of hours, such as "22-6"'),
    ] = ""
    direct: bool = True
    direct_port: Annotated[int, Meta(ge=0, le=65535)] = 0
    direct_host: Host = ""


class Store(Struct, frozen=True, forbid_unknown_fields=True):
    """How a node started with --store connects to its object store."""

    endpoint: str = ""
    region: str = ""
    credentials: Annotated[str, Meta(pattern="^(settings|environment)$")] = "settings"
    key_id: str = ""
    secret: str = ""
    ca_file: str = ""
    timeout_s: Pause = 30.0
    retry_s: Pause = 4.0


class Drive(Struct, frozen=True, forbid_unknown_fields=True):
    """Quotas, transfer timeouts, and how long previous versions and trash are kept."""

    shared_space: bool = False
    new_account_mb: Annotated[int, Meta(ge=0, le=1_000_000_000)] = 1024
    overcommit: Annotated[float, Meta(gt=0, le=1000)] = 4
    upload_lease_s: Seconds = 600
    upload_days: Days = 2
    silence_s: Seconds = 30
    keep_versions: Annotated[int, Meta(ge=1, le=1_000_000)] = 10
    trash_days: Days = 30
    max_depth: Annotated[int, Meta(ge=1, le=500)] = 100
    max_path_bytes: Annotated[int, Meta(ge=255, le=65536)] = 4096


class Mail(Struct, frozen=True, forbid_unknown_fields=True):
    """The SMTP server used to send sign-in codes and notifications."""

    host: Text = "smtp.gmail.com"
    port: Port = 465
    security: Annotated[str, Meta(pattern="^(ssl|starttls|none)$")] = "ssl"
    user: str = ""
    password: str = ""
    sender: str = ""
    sender_name: Text = "CloudGrpc"
    ca_file: str = ""
    timeout_s: Seconds = 20
    # `load` makes this false by default on a reachable gateway.
    print_codes: bool = True

    @property
    def is_enabled(self) -> bool:
        """Whether email is configured, either with a username or through a relay that doesn't need one."""
        return bool(self.user or (self.sender and self.host != Mail().host))

    @property
    def smtp_password(self) -> str:
        """The password to send to the SMTP server.

        Google displays app passwords in four groups, so they're often copied with non-breaking spaces.
        """
        groups = self.password.split()
        is_pasted_app_password = not self.password.isascii() and len("".join(groups)) == GMAIL_APP_PASSWORD_LENGTH
        return "".join(groups) if is_pasted_app_password else self.password

    @property
    def can_send_codes(self) -> bool:
        """Whether users can get sign-in codes, either by email or from the gateway's output.

        If not, an admin has to give them sign-in links.
        """
        return self.is_enabled or self.print_codes


class Sms(Struct, frozen=True, forbid_unknown_fields=True):
    """The HTTP request used to send an SMS. SMS is disabled if no URL is set."""

    url: Url = ""
    body: str = ""
    header: Header = ""
    per_day: Rate = 50
    accepted: str = ""
    token_url: Url = ""
    token_body: Annotated[str, Meta(min_length=1)] = "grant_type=client_credentials"  # noqa: S105 - no secret
    token_header: Header = ""


class Oidc(Struct, frozen=True, forbid_unknown_fields=True):
    """The OpenID Connect provider that users can sign in with. It's disabled if no issuer is set."""

    issuer: Annotated[
        str,
        Meta(
            pattern=r"^(https?://([\w.-]+|\[[0-9a-fA-F:]+\])(:[0-9]{1,5})?(/[^\s?#]*)?)?$",
            description='a URL such as "https://accounts.google.com"',
        ),
    ] = ""
    client_id: str = ""
    client_secret: str = ""
    name: Annotated[str, Meta(max_length=40)] = ""
    trust_emails: bool = False
    ca_file: str = ""

    @property
    def is_google(self) -> bool:
        return self.issuer == GOOGLE_ISSUER

    @property
    def host(self) -> str:
        """The issuer's hostname, or "" if there is none."""
        try:
            return urlsplit(self.issuer).hostname or ""
        except ValueError:
            return ""

    @property
    def display_name(self) -> str:
        """The provider's name as shown to users, or "" if there's no provider."""
        if not self.issuer:
            return ""
        return self.name or ("Google" if self.is_google else self.host)


class Tier(Struct, frozen=True, forbid_unknown_fields=True):
    """A storage tier for sale. Changing a tier doesn't affect existing purchases."""

    tier_id: Annotated[
        str,
        Meta(
            pattern="^[a-z0-9][a-z0-9_-]{0,31}$",
            description="1 to 32 lowercase letters, digits, hyphens or underscores",
        ),
    ]
    name: Annotated[str, Meta(min_length=1, max_length=40)]
    storage_mb: Annotated[int, Meta(ge=1, le=1_000_000_000)]
    # The price in whole units of the site's currency. The name dates from when that was always XAF.
    price_xaf: Annotated[int, Meta(ge=1, le=100_000_000)]
    description: Annotated[str, Meta(max_length=200)] = ""
    # How many days a purchase lasts. 0 means it never expires.
    days: Annotated[int, Meta(ge=0, le=3660)] = 0


class Payments(Struct, frozen=True, forbid_unknown_fields=True):
    """Storage plans, the mobile networks' phone prefixes, and how often payments are checked."""

    tiers: tuple[Tier, ...] = (
        Tier("starter", "Starter", 250, 500, "Everyday documents"),
        Tier("basic", "Basic", 512, 900, "Documents and some photos"),
        Tier("standard", "Standard", 1024, 1500, "Family photos"),
        Tier("premium", "Premium", 2048, 2500, "Photos and videos"),
    )
    mtn_prefixes: Prefixes = ("67", "650-654", "680-683")
    orange_prefixes: Prefixes = ("69", "655-659", "686-689", "640-649")
    look_s: Pause = 5
    remove_excess_days: Annotated[float, Meta(ge=0, le=36500)] = 0
    expire_idle_days: Annotated[float, Meta(ge=0, le=36500)] = 0


class Campay(Struct, frozen=True, forbid_unknown_fields=True):
    """The Campay account that collects payments. Campay is disabled if no username is set."""

    base_url: Annotated[
        str,
        Meta(
            pattern="^https?://[^/?#@]+(/[^?#]*)?$",
            description='a URL without a password, such as "https://www.campay.net/api"',
        ),
    ] = "https://demo.campay.net/api"
    username: str = ""
    password: str = ""
    webhook_key: str = ""
    allow_sandbox: bool = False
    demo_max_xaf: Annotated[int, Meta(ge=1, le=100_000_000)] = 10
    timeout_s: Pause = 30
    ca_file: str = ""

    @property
    def api_url(self) -> str:
        """The base URL without a trailing slash, with /api appended if it has no path."""
        url = self.base_url.rstrip("/")
        return url if urlsplit(url).path else f"{url}/api"

    @property
    def mode(self) -> str:
        """The mode implied by the URL: "sandbox" (local), "demo" or "production"; "" if Campay isn't set up."""
        if not self.username:
            return ""
        if self.is_local:
            return "sandbox"
        return "demo" if self.host.startswith("demo.") else "production"

    @property
    def is_local(self) -> bool:
        """Whether the URL points to this machine."""
        return is_this_machine(self.host)

    @property
    def host(self) -> str:
        """The URL's hostname, or "" if the URL is invalid."""
        try:
            return urlsplit(self.base_url).hostname or ""
        except ValueError:
            return ""


class Http(Struct, frozen=True, forbid_unknown_fields=True):
    """The gateway's HTTP address for Campay's webhook and monitoring. Port 0 disables it."""

    host: Text = "127.0.0.1"
    port: Annotated[int, Meta(ge=0, le=65535)] = 0


class Web(Struct, frozen=True, forbid_unknown_fields=True):
    """The web app. Port 0 disables it."""

    host: str = ""
    port: Annotated[int, Meta(ge=0, le=65535)] = 8080
    public_url: PublicUrl = ""
    other_urls: Texts = ()
    former_hosts: Texts = ()
    admin: bool = True
    security_contact: str = ""
    utc_offset_h: Annotated[float, Meta(ge=-12, le=14)] = 1

    @property
    def has_home_http_url(self) -> bool:
        """Whether any of the server's URLs uses plain HTTP on a home network."""
        return any(map(is_home_url, (self.public_url, *self.other_urls)))

    @property
    def zone(self) -> timezone:
        """The fallback time zone for customers whose time zone is unknown."""
        return timezone(timedelta(hours=self.utc_offset_h))


class Apps(Struct, frozen=True, forbid_unknown_fields=True):
    """Support for Nextcloud's desktop and mobile apps."""

    enabled: bool = True
    color: Annotated[str, Meta(pattern="^#[0-9a-fA-F]{6}$", description='a colour such as "#1f4488"')] = "#1f4488"
    version: Annotated[int, Meta(ge=20, le=99)] = 32


class Previews(Struct, frozen=True, forbid_unknown_fields=True):
    """Thumbnails and previews for images, videos and PDFs."""

    enabled: bool = True
    background_workers: Annotated[int, Meta(ge=-1, le=32)] = -1
    background_mib_s: Annotated[float, Meta(ge=0, le=100_000)] = 0
    video_copy_mb: Annotated[int, Meta(ge=0, le=100_000)] = 500


class Search(Struct, frozen=True, forbid_unknown_fields=True):
    """Searching inside documents."""

    contents: bool = True


class Cache(Struct, frozen=True, forbid_unknown_fields=True):
    """The cache of encrypted chunks on a gateway's local disk."""

    size_mb: Annotated[int, Meta(ge=0, le=1_000_000)] = 2048
    disk_reserve_mb: Annotated[int, Meta(ge=0, le=1_000_000_000)] = 2048


class Links(Struct, frozen=True, forbid_unknown_fields=True):
    """Public links and sharing emails."""

    enabled: bool = True
    default_days: Annotated[int, Meta(ge=0, le=100 * 365)] = 0
    max_days: Annotated[int, Meta(ge=0, le=100 * 365)] = 0
    upload_limit_mb: Rate = 500
    # `EffectiveSettings` replaces -1 with this server's default.
    daily_mb: Annotated[int, Meta(ge=-1, le=1_000_000_000)] = -1
    daily_quotas: Annotated[int, Meta(ge=0, le=1000)] = 20
    abuse_email: str = ""
    password_tries_per_hour: Annotated[int, Meta(ge=1, le=600)] = 20
    digest_s: Pause = 900


class Site(Struct, frozen=True, forbid_unknown_fields=True):
    """Whether and where the site sells storage, who can sign up, and how the site is presented."""

    join: Annotated[str, Meta(pattern="^(open|invitation|domain|closed|)$")] = ""
    domains: Texts = ()
    name: str = ""
    text: str = ""
    terms_url: str = ""
    blocked_domains: Texts = ()
    seller_name: str = ""
    seller_address: str = ""
    seller_tax_id: str = ""
    contact_email: str = ""
    contact_phone: str = ""
    contact_whatsapp: str = ""
    server_countries: str = ""
    country: str = DEFAULT_COUNTRY
    currency: str = DEFAULT_CURRENCY
    time_zone: str = ""
    sells: bool = True


class Admin(Struct, frozen=True, forbid_unknown_fields=True):
    """The key used to authenticate admins."""

    key: str = ""


class Alerts(Struct, frozen=True, forbid_unknown_fields=True):
    """How admins are notified of problems."""

    emails: Texts = ()
    webhook_url: Url = ""
    webhook_format: Annotated[str, Meta(pattern="^(ntfy|slack|telegram)$")] = "ntfy"
    ping_url: Url = ""
    delay_s: Pause = 120


class Limits(Struct, frozen=True, forbid_unknown_fields=True):
    """Rate limits: codes and attempts per email address and IP address, requests per session and IP address."""

    resend_s: Seconds = 30
    codes_per_hour: Rate = 10
    peer_codes_per_hour: Rate = 3000
    codes_per_day: Rate = 450
    code_reserve_percent: Annotated[int, Meta(ge=0, le=100)] = 50
    tries_per_hour: Rate = 30
    peer_tries_per_hour: Rate = 3000
    calls_per_second: Rate = 1500
    peer_calls_per_second: Rate = 2000
    admin_tries_per_hour: Rate = 20
    join_tries_per_hour: Rate = 20
    webhooks_per_minute: Rate = 600
    payments_per_hour: Rate = 20


class Upkeep(Struct, frozen=True, forbid_unknown_fields=True):
    """Cluster maintenance (repair, garbage collection, scrubbing and rebalancing) and retention periods."""

    round_s: Seconds = 5
    repair_delay_s: Seconds = 300
    repair_mib_s: MibPerSecond = 64
    inventory_s: Seconds = 3600
    grace_s: Seconds = 3 * 86400
    backup_s: Annotated[float, Meta(ge=0, le=86400)] = 3600
    closed_account_s: Seconds = 30 * 86400
    upload_record_s: Seconds = 2 * 86400
    event_days: Days = 365
    scrub_days: Days = 30
    scrub_mib_s: MibPerSecond = 32
    rebalance_mib_s: MibPerSecond = 32
    rebalance_percent: Annotated[float, Meta(gt=0, le=100)] = 10


class Logging(Struct, frozen=True, forbid_unknown_fields=True):
    """Logging to stderr."""

    level: Annotated[str, Meta(pattern="^(debug|info|warning|error)$")] = "info"


class Config(Struct, frozen=True, forbid_unknown_fields=True):
    data: Data = Data()
    gateway: Gateway = Gateway()
    database: Database = Database()
    cluster: Cluster = Cluster()
    encryption: Encryption = Encryption()
    tls: Tls = Tls()
    node: Node = Node()
    store: Store = Store()
    drive: Drive = Drive()
    mail: Mail = Mail()
    sms: Sms = Sms()
    oidc: Oidc = Oidc()
    payments: Payments = Payments()
    campay: Campay = Campay()
    http: Http = Http()
    web: Web = Web()
    apps: Apps = Apps()
    previews: Previews = Previews()
    search: Search = Search()
    cache: Cache = Cache()
    links: Links = Links()
    site: Site = Site()
    admin: Admin = Admin()
    alerts: Alerts = Alerts()
    limits: Limits = Limits()
    upkeep: Upkeep = Upkeep()
    logging: Logging = Logging()

    @property
    def is_reachable(self) -> bool:
        """Whether people on other machines can reach the gateway, which then has none of the demo's defaults."""
        if self.gateway.has_proxy or self.accepts_remote_joins:
            return True
        urls = [parse_server_url(url) for url in (self.web.public_url, *self.web.other_urls) if url]
        hosts = [self.gateway.host, *(url.host if url else "" for url in urls)]
        if self.web.port:
            hosts.append(self.web_host)
        return not all(map(is_this_machine, hosts))

    @property
    def accepts_remote_joins(self) -> bool:
        """Whether nodes on other machines join on the gateway's own port, instead of through the proxy."""
        if not self.cluster.gateway_host:
            return False
        # `listen` may not have been validated yet.
        listen_host = self.cluster.listen.rpartition(":")[0] or self.gateway.host
        return not (is_this_machine(self.cluster.gateway_host) and is_this_machine(listen_host))

    @property
    def data_folder(self) -> Path:
        return Path(self.data.folder).expanduser().absolute()

    @property
    def gateway_address(self) -> str:
        return f"{self.gateway.host}:{self.gateway.port}"

    @property
    def program_port(self) -> int:
        """The proxy port that serves only the program download to remote nodes.

        Used if `[cluster] gateway_host` is set.
        """
        return self.gateway.port - 1

    @property
    def web_host(self) -> str:
        """The address the gateway serves the web app on."""
        return self.web.host or self.gateway.host

    @property
    def cluster_endpoint(self) -> tuple[str, int]:
        """The host and port the gateway listens on for nodes.

        Only used if the cluster has certificates.
        """
        if not self.cluster.listen:
            return self.gateway.host, self.gateway.port + 1
        host, _, port = self.cluster.listen.rpartition(":")
        return host, int(port)

    @property
    def own_cluster_endpoint(self) -> tuple[str, int]:
        """Like `cluster_endpoint`, but for this particular gateway process."""
        host, port = self.cluster_endpoint
        return host, port + self.gateway.number - 1
