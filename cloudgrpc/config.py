"""Load the settings from config.toml, .env, the environment and command-line flags into frozen structs.

A later source overrides an earlier one. The structs define every setting with its default. config.toml explains them to
users, and a test checks that both agree. All faults are reported at once, each with its source.
"""

from __future__ import annotations

import functools
import io
import ipaddress
import os
import re
import unicodedata
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Any, get_type_hints
from urllib.parse import urlsplit

import msgspec
from msgspec import Meta, Struct

from cloudgrpc import text_files
from cloudgrpc.errors import SettingsWrong
from cloudgrpc.letters import is_one_line

if TYPE_CHECKING:
    from collections.abc import Mapping

Port = Annotated[int, Meta(ge=1, le=65535)]
Seconds = Annotated[float, Meta(gt=0, le=100 * 365 * 86400)]
Rate = Annotated[int, Meta(ge=1, le=1_000_000_000)]
MibPerSecond = Annotated[float, Meta(gt=0, le=100_000)]
Days = Annotated[float, Meta(gt=0, le=100 * 365)]
Text = Annotated[str, Meta(min_length=1, max_length=4096)]
Texts = tuple[str, ...]
Prefixes = tuple[Annotated[str, Meta(pattern="^[0-9]{1,9}(-[0-9]{1,9})?$")], ...]
Pause = Annotated[float, Meta(gt=0, le=86400)]  # seconds

MIB, GIB = 1 << 20, 1 << 30

# Secrets that can be replaced while the program runs. Their file is read again when it changes. It may have several
# lines, one for each accepted secret.
ROTATED = frozenset({("cluster", "secret"), ("encryption", "master_key")})

# Secrets that can also be read from a file. Its path is the setting with "_file" added to the name.
SECRET_KEYS = frozenset(
    {
        ("gateway", "digest_key"),
        ("database", "password"),
        ("cluster", "secret"),
        ("encryption", "master_key"),
        ("store", "secret"),
        ("mail", "password"),
        ("campay", "password"),
        ("campay", "webhook_key"),
        ("admin", "key"),
    }
)

# Environment variables with established names, and the settings that they set.
FAMILIAR = {
    "DB_HOST": ("database", "host"),
    "DB_PORT": ("database", "port"),
    "DB_NAME": ("database", "name"),
    "DB_USER": ("database", "user"),
    "DB_PASSWORD": ("database", "password"),
    "DB_SSLMODE": ("database", "sslmode"),
    "GRPC_SERVER_HOST": ("gateway", "host"),
    "GRPC_SERVER_PORT": ("gateway", "port"),
    "GMAIL_USER": ("mail", "user"),
    "GMAIL_APP_PASSWORD": ("mail", "password"),
    "ADMIN_KEY": ("admin", "key"),
    "CAMPAY_APP_USERNAME": ("campay", "username"),
    "CAMPAY_APP_PASSWORD": ("campay", "password"),
    "CAMPAY_BASE_URL": ("campay", "base_url"),
    "CLOUDGRPC_CA": ("tls", "ca_file"),
}
PREFIX = "CLOUDGRPC_"
OUTSIDE_SECTIONS = frozenset({"CLOUDGRPC_CONFIG"})  # variables with this prefix that are no settings; cli.py reads them
KEY_VARIABLES = frozenset({"CLOUDGRPC_KEY", "CLOUDGRPC_KEY_FILE"})  # client/access_key.py reads them
DIRECT_VARIABLE = "CLOUDGRPC_DIRECT"  # client/node_reach.py reads it


class Data(Struct, frozen=True, forbid_unknown_fields=True):
    """The data folder of this machine."""

    folder: Text = "cloudgrpc-data"


class Gateway(Struct, frozen=True, forbid_unknown_fields=True):
    """The address of the gateway, and how it identifies its callers."""

    host: Text = "127.0.0.1"
    port: Port = 50051
    behind_proxy: bool = False
    digest_key: str = ""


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
        """The host and port of each server that `host` lists."""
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
    replication_factor: Annotated[int, Meta(ge=1, le=16)] = 2
    write_quorum: Annotated[int, Meta(ge=1, le=16)] = 2
    heartbeat_s: Seconds = 5
    offline_after_s: Seconds = 15
    node_timeout_s: Seconds = 10
    least_health: Annotated[float, Meta(ge=0, le=1)] = 0.3


class Encryption(Struct, frozen=True, forbid_unknown_fields=True):
    """Encryption of stored files."""

    at_rest: bool = True
    master_key: str = ""
    master_key_file: str = ""
    old_master_keys: Texts = ()
    background_mib_s: MibPerSecond = 32


class Tls(Struct, frozen=True, forbid_unknown_fields=True):
    """The gateway's certificate for clients, and the lifetime of the certificates that the cluster issues."""

    certificate_file: str = ""
    key_file: str = ""
    ca_file: str = ""
    certificate_days: Days = 90


class Node(Struct, frozen=True, forbid_unknown_fields=True):
    """The disk, zone and ports of a storage node."""

    gateways: str = ""
    disk_reserve_mb: Annotated[int, Meta(ge=0, le=1_000_000_000)] = 256
    zone: Annotated[str, Meta(pattern=r"^([A-Za-z0-9][A-Za-z0-9._-]{0,62})?$")] = ""
    http_port: Annotated[int, Meta(ge=0, le=65535)] = 0
    direct: bool = True
    direct_port: Annotated[int, Meta(ge=0, le=65535)] = 0
    direct_host: Annotated[str, Meta(pattern=r"^([A-Za-z0-9._-]{0,253}|[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$")] = (
        ""
    )


class Store(Struct, frozen=True, forbid_unknown_fields=True):
    """How a node with --store reaches its object store."""

    endpoint: str = ""
    region: str = ""
    credentials: Annotated[str, Meta(pattern="^(settings|environment)$")] = "settings"
    key_id: str = ""
    secret: str = ""
    ca_file: str = ""
    timeout_s: Pause = 30.0
    retry_s: Pause = 4.0


class Drive(Struct, frozen=True, forbid_unknown_fields=True):
    """Quotas, transfer timeouts, and the retention of versions and trash."""

    new_account_mb: Annotated[int, Meta(ge=1, le=1_000_000_000)] = 1024
    overcommit: Annotated[float, Meta(gt=0, le=1000)] = 4
    upload_lease_s: Seconds = 600
    upload_days: Days = 2
    silence_s: Seconds = 30
    keep_versions: Annotated[int, Meta(ge=1, le=1_000_000)] = 10
    trash_days: Days = 30
    max_depth: Annotated[int, Meta(ge=1, le=500)] = 100
    max_path_bytes: Annotated[int, Meta(ge=255, le=65536)] = 4096


class Mail(Struct, frozen=True, forbid_unknown_fields=True):
    """The SMTP server that sends sign-in codes; without a user, codes are printed on the gateway's console."""

    host: Text = "smtp.gmail.com"
    port: Port = 465
    security: Annotated[str, Meta(pattern="^(ssl|starttls)$")] = "ssl"
    user: str = ""
    password: str = ""
    sender: str = ""
    sender_name: Text = "CloudGrpc"
    ca_file: str = ""
    timeout_s: Seconds = 20


class Tier(Struct, frozen=True, forbid_unknown_fields=True):
    """A storage tier for sale. Changing it does not change what was already sold."""

    tier_id: Annotated[str, Meta(pattern="^[a-z0-9][a-z0-9_-]{0,31}$")]
    name: Annotated[str, Meta(min_length=1, max_length=40)]
    storage_mb: Annotated[int, Meta(ge=1, le=1_000_000_000)]
    price_xaf: Annotated[int, Meta(ge=1, le=100_000_000)]
    description: Annotated[str, Meta(max_length=200)] = ""


class Payments(Struct, frozen=True, forbid_unknown_fields=True):
    """Storage tiers, the phone prefixes of the mobile operators, and how often payments are checked."""

    tiers: tuple[Tier, ...] = (
        Tier("starter", "Starter", 250, 500, "A shelf for documents"),
        Tier("basic", "Basic", 512, 900, "Documents and some photos"),
        Tier("standard", "Standard", 1024, 1500, "A family's photos"),
        Tier("premium", "Premium", 2048, 2500, "Photos and videos"),
    )
    mtn_prefixes: Prefixes = ("67", "650-654", "680-683")
    orange_prefixes: Prefixes = ("69", "655-659", "686-689", "640-649")
    look_s: Pause = 5


class Campay(Struct, frozen=True, forbid_unknown_fields=True):
    """The Campay account that collects payments; without a username nothing can be bought."""

    base_url: Annotated[str, Meta(pattern="^https?://[^/?#@]+(/[^?#]*)?$")] = "https://demo.campay.net/api"
    username: str = ""
    password: str = ""
    webhook_key: str = ""
    demo_max_xaf: Annotated[int, Meta(ge=1, le=100_000_000)] = 10
    timeout_s: Pause = 30
    ca_file: str = ""

    @property
    def api_url(self) -> str:
        """The base URL without a slash at the end. If it has no path, /api is added."""
        url = self.base_url.rstrip("/")
        return url if urlsplit(url).path else f"{url}/api"

    @property
    def mode(self) -> str:
        """Return "sandbox" (on this machine), "demo" or "production", by the URL, or "" if nothing can be bought."""
        if not self.username:
            return ""
        if self.is_here:
            return "sandbox"
        return "demo" if self.host.startswith("demo.") else "production"

    @property
    def is_here(self) -> bool:
        """Whether the URL points to this machine."""
        try:
            return self.host == "localhost" or ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return False

    @property
    def host(self) -> str:
        """The host name in the URL, or "" if the URL is invalid."""
        try:
            return urlsplit(self.base_url).hostname or ""
        except ValueError:
            return ""


class Http(Struct, frozen=True, forbid_unknown_fields=True):
    """The gateway's HTTP address for Campay's webhook and for monitoring; port 0 turns it off."""

    host: Text = "127.0.0.1"
    port: Annotated[int, Meta(ge=0, le=65535)] = 0


class Web(Struct, frozen=True, forbid_unknown_fields=True):
    """The drive's page for browsers; port 0 turns it off."""

    host: str = ""
    port: Annotated[int, Meta(ge=0, le=65535)] = 8080
    public_url: Annotated[str, Meta(pattern="^(https?://[^/?#@]+/?)?$")] = ""
    admin: bool = True


class Links(Struct, frozen=True, forbid_unknown_fields=True):
    """Public links, and the mails about sharing."""

    enabled: bool = True
    default_days: Annotated[int, Meta(ge=0, le=100 * 365)] = 0
    max_days: Annotated[int, Meta(ge=0, le=100 * 365)] = 0
    upload_limit_mb: Rate = 500
    abuse_email: str = ""
    password_tries_per_hour: Annotated[int, Meta(ge=1, le=600)] = 20
    digest_s: Pause = 900


class Site(Struct, frozen=True, forbid_unknown_fields=True):
    """Who may create an account, and how the drive presents itself."""

    join: Annotated[str, Meta(pattern="^(open|invitation|domain|closed)$")] = "open"
    domains: Texts = ()
    name: str = ""
    text: str = ""
    terms_url: str = ""


class Admin(Struct, frozen=True, forbid_unknown_fields=True):
    """The key that authenticates operators."""

    key: str = ""


class Limits(Struct, frozen=True, forbid_unknown_fields=True):
    """Rate limits: codes and attempts per address and peer, calls per session and peer."""

    resend_s: Seconds = 30
    codes_per_hour: Rate = 10
    peer_codes_per_hour: Rate = 60
    codes_per_day: Rate = 450
    code_reserve_percent: Annotated[int, Meta(ge=0, le=100)] = 50
    tries_per_hour: Rate = 30
    peer_tries_per_hour: Rate = 300
    calls_per_second: Rate = 500
    peer_calls_per_second: Rate = 2000
    admin_tries_per_hour: Rate = 20
    join_tries_per_hour: Rate = 20
    webhooks_per_minute: Rate = 600
    payments_per_hour: Rate = 20


class Upkeep(Struct, frozen=True, forbid_unknown_fields=True):
    """Repair, garbage collection, scrubbing and rebalancing of the cluster, and retention times."""

    round_s: Seconds = 5
    repair_delay_s: Seconds = 300
    repair_mib_s: MibPerSecond = 64
    inventory_s: Seconds = 3600
    grace_s: Seconds = 3 * 86400
    closed_account_s: Seconds = 30 * 86400
    upload_record_s: Seconds = 2 * 86400
    event_days: Days = 365
    scrub_days: Days = 30
    scrub_mib_s: MibPerSecond = 32
    rebalance_mib_s: MibPerSecond = 32
    rebalance_percent: Annotated[float, Meta(gt=0, le=100)] = 10


class Logging(Struct, frozen=True, forbid_unknown_fields=True):
    """The log on stderr."""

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
    payments: Payments = Payments()
    campay: Campay = Campay()
    http: Http = Http()
    web: Web = Web()
    links: Links = Links()
    site: Site = Site()
    admin: Admin = Admin()
    limits: Limits = Limits()
    upkeep: Upkeep = Upkeep()
    logging: Logging = Logging()

    @property
    def data_folder(self) -> Path:
        return Path(self.data.folder).expanduser().absolute()

    @property
    def gateway_address(self) -> str:
        return f"{self.gateway.host}:{self.gateway.port}"

    @property
    def web_host(self) -> str:
        """Return the address on which the gateway serves the page."""
        return self.web.host or self.gateway.host

    @property
    def cluster_place(self) -> tuple[str, int]:
        """The host and port on which the gateway listens for nodes.

        They are used only if the cluster has certificates.
        """
        if not self.cluster.listen:
            return self.gateway.host, self.gateway.port + 1
        host, _, port = self.cluster.listen.rpartition(":")
        return host, int(port)


Key = tuple[str, str]
Raw = dict[Key, tuple[str, object]]  # (section, key) -> (source, value)


def load(
    path: Path | None = None,
    environment: Mapping[str, str] | None = None,
    flags: Mapping[Key, object] | None = None,
    folder: Path | None = None,
    tolerated: list[str] | None = None,
    *,
    given: set[Key] | None = None,
) -> Config:
    """Read all sources and return the effective settings.

    `path`: the TOML file, which must exist. None: use `config.toml` in `folder`, if it exists.

    `environment`: None for the environment of this process. `flags`: settings from the command line.

    `folder`: contains `config.toml` and `.env`; None for the working folder.

    `tolerated`: a list to which faults are added instead of raising them. A faulty setting then has its default.

    `given`: a set to which every key is added that a source sets, even to its default.

    Raises: SettingsWrong with all faults, one per line.
    """
    folder = folder or Path.cwd()
    variables = os.environ if environment is None else environment
    faults: list[str] = [] if tolerated is None else tolerated
    raw: Raw = {}
    raw |= _from_file(path or folder / "config.toml", path is not None, faults)
    raw |= _from_dotenv(folder / ".env", faults)
    raw |= _from_environment(variables, "environment", faults)
    raw |= {key: (f"command line: [{key[0]}] {key[1]}", value) for key, value in (flags or {}).items()}
    if given is not None:
        given.update(raw)
    config = _build(_resolve_files(raw, faults), faults)
    faults += _broken_rules(config)
    if faults and tolerated is None:
        raise SettingsWrong(faults="\n".join(faults))
    return config


@functools.cache
def sections() -> dict[str, type[Struct]]:
    return dict(get_type_hints(Config))


@functools.cache
def _keys(section: str) -> dict[str, Any]:
    return get_type_hints(sections()[section], include_extras=True)


def _is_known(section: str, key: str) -> bool:
    return section in sections() and (
        key in _keys(section) or (key.endswith("_file") and (section, key.removesuffix("_file")) in SECRET_KEYS)
    )


def _from_file(path: Path, required: bool, faults: list[str]) -> Raw:
    try:
        tables = _parse_toml(text_files.read(path))
    except FileNotFoundError:
        if required:
            faults.append(f"{path}: file not found")
        return {}
    except (OSError, ValueError) as error:
        faults.append(f"{path}: {error}")
        return {}
    raw: Raw = {}
    for section, table in tables.items():
        if not isinstance(table, dict) or section not in sections():
            faults.append(f"{path}: [{section}]: unknown section; choose from {', '.join(sections())}")
            continue
        for key, value in table.items():
            if _is_known(section, key):
                raw[section, key] = (f"{path}: [{section}] {key}", value)
            else:
                faults.append(f"{path}: [{section}] {key}: unknown key; choose from {', '.join(_keys(section))}")
    return raw


def _parse_toml(text: str) -> dict[str, Any]:
    """Parse TOML. Raises: ValueError, which names a pasted character that only looks like a space or a quote."""
    import tomllib

    try:
        return tomllib.loads(text)
    except tomllib.TOMLDecodeError as error:
        place = re.search(r"line (\d+), column (\d+)", str(error))
        letter = text.split("\n")[int(place[1]) - 1][int(place[2]) - 1 :][:1] if place else ""
        if letter.isascii() or letter.isalnum():
            raise
        name = unicodedata.name(letter, "special character").lower()
        raise ValueError(f"{error}: found a {name}; use plain spaces and quotes") from error


def _from_dotenv(path: Path, faults: list[str]) -> Raw:
    try:
        text = text_files.read(path)
    except (FileNotFoundError, IsADirectoryError):  # some people call their virtual environment .env
        return {}
    except (OSError, ValueError) as error:
        faults.append(f"{path}: {error}")
        return {}
    from dotenv import dotenv_values

    return _from_environment(dotenv_values(stream=io.StringIO(text)), ".env", faults)


def _from_environment(variables: Mapping[str, str | None], source: str, faults: list[str]) -> Raw:
    raw: Raw = {}
    for name, value in variables.items():
        if value is None:  # a line of .env without "="
            continue
        if name in FAMILIAR:
            raw[FAMILIAR[name]] = (f"{source}: {name}", value)
        elif name in KEY_VARIABLES:
            if source == ".env":  # ignoring it would run a command with the rights of a session
                faults.append(f"{source}: {name}: is read only from the environment; export it, or use --key-file")
        elif name == DIRECT_VARIABLE:
            if source == ".env":
                faults.append(f"{source}: {name}: is read only from the environment; export it")
        elif name.startswith(PREFIX) and name not in OUTSIDE_SECTIONS:
            section, _, key = name.removeprefix(PREFIX).lower().partition("_")
            if _is_known(section, key):
                raw[section, key] = (f"{source}: {name}", value)
            else:
                faults.append(f"{source}: {name}: unknown setting")
    return raw


def _resolve_files(raw: Raw, faults: list[str]) -> Raw:
    """Replace each setting whose name ends with `_file` by the plain setting, with the file's content as its value."""
    resolved: Raw = {}
    for (section, key), (source, value) in raw.items():
        plain = key.removesuffix("_file")
        if plain == key or (section, plain) not in SECRET_KEYS:
            resolved[section, key] = (source, value)
        elif (section, plain) in ROTATED and value == "":
            continue
        elif (section, plain) in raw:
            faults.append(f"{source}: {plain} is set, too; set only one of them")
        else:
            decode = text_files.decode_digest_key if plain == "digest_key" else text_files.decode
            try:
                content = decode(Path(str(value)).expanduser().read_bytes()).strip()
            except (OSError, ValueError) as error:
                faults.append(f"{source}: {error}")
                continue
            if content:
                resolved[section, plain] = (source, content)
                if (section, plain) in ROTATED:
                    resolved[section, key] = (source, value)
            else:
                faults.append(f"{source}: {value} is empty")
    return resolved


def _build(raw: Raw, faults: list[str]) -> Config:
    """Build the settings one by one, because converting a whole section at once would report only its first fault."""
    built: dict[str, Any] = {}
    given = {section for section, _ in raw}
    for section, kind in sections().items():
        if section not in given:  # evaluating the types of all sections would add 10 ms to every start
            continue
        values = {}
        for key, hint in _keys(section).items():
            if (section, key) in raw:
                source, value = raw[section, key]
                try:
                    values[key] = _convert(value, hint)
                except msgspec.DecodeError as error:  # wrong type or value, or a list that is not valid JSON
                    faults.append(f"{source}: {error}")
        built[section] = kind(**values)
    return Config(**built)


def _convert(value: object, hint: Any) -> Any:
    """Convert a value to the type of its setting.

    A string, for example from the environment, may also be a number, a boolean or a list in JSON.
    """
    if not isinstance(value, str):
        return msgspec.convert(value, hint)
    if hint in (Prefixes, Texts, tuple[Tier, ...]):
        return msgspec.json.decode(value, type=hint)
    return msgspec.convert(value, hint, strict=False)


def _broken_rules(config: Config) -> list[str]:
    cluster, upkeep, drive, mail, campay = config.cluster, config.upkeep, config.drive, config.mail, config.campay
    rules = [
        (
            cluster.write_quorum <= cluster.replication_factor,
            "[cluster] write_quorum: must not be more than replication_factor",
        ),
        (cluster.offline_after_s > cluster.heartbeat_s, "[cluster] offline_after_s: must be more than heartbeat_s"),
        (upkeep.grace_s > drive.upload_lease_s, "[upkeep] grace_s: must be more than [drive] upload_lease_s"),
        ("@" in (mail.sender or mail.user or "@"), "[mail] sender: must be set, because [mail] user is not an address"),
        (is_one_line(mail.sender_name), "[mail] sender_name: must contain only printable characters"),
        (bool(mail.password) or not mail.user, "[mail] password: must be set, because [mail] user is set"),
        (
            bool(campay.password) or not campay.username,
            "[campay] password: must be set, because [campay] username is set",
        ),
        (campay.is_here or not campay.base_url.startswith("http://"), "[campay] base_url: must begin with https://"),
        (bool(campay.host), "[campay] base_url: must be a URL"),
        (
            not config.database.host or all(_is_server(*server) for server in config.database.servers),
            "[database] host: must be HOST or HOST:PORT, or several of these with commas between",
        ),
        (
            not config.node.gateways
            or all(one.strip() and _is_address(one.strip()) for one in config.node.gateways.split(",")),
            "[node] gateways, --gateway: must be HOST:PORT, or several of these with commas between",
        ),
        (_is_address(cluster.listen), "[cluster] listen: must be HOST:PORT"),
        (
            bool(config.tls.certificate_file) == bool(config.tls.key_file),
            "[tls] certificate_file, key_file: must be set together",
        ),
        *((False, f"[payments] {fault}") for fault in tier_faults(config.payments.tiers)),
        *((False, f"[site] {fault}") for fault in site_faults(config.site)),
        (_strong(config.admin.key), "[admin] key: needs at least 16 characters"),
        (_strong(config.cluster.secret), "[cluster] secret: needs at least 16 characters"),
        (all(map(_strong, cluster.old_secrets)), "[cluster] old_secrets: each needs at least 16 characters"),
        (_strong(config.gateway.digest_key), "[gateway] digest_key: needs at least 16 characters"),
    ]
    return [fault for holds, fault in rules if not holds]


def tier_faults(tiers: tuple[Tier, ...]) -> list[str]:
    """Return what is wrong with these tiers, each as "key: reason"."""
    words = [text for tier in tiers for text in (tier.tier_id, tier.name, tier.description)]
    rules = [
        (len({tier.tier_id for tier in tiers}) == len(tiers), "tiers: each needs its own tier_id"),
        (all(map(is_one_line, words)), "tiers: name and description must contain only printable characters"),
    ]
    return [fault for holds, fault in rules if not holds]


def site_faults(site: Site) -> list[str]:
    """Return what is wrong with these settings, each as "key: reason"."""
    are_domains = all(re.fullmatch(r"(?ai)([a-z0-9-]{1,63}\.){1,9}[a-z0-9-]{2,63}", one) for one in site.domains)
    is_url = not site.terms_url or re.fullmatch(r"https?://[^\s/?#]\S{0,2000}", site.terms_url)
    rules = [
        (are_domains and len(site.domains) <= 1000, "domains: must be at most 1,000 names such as example.org"),
        (site.join != "domain" or site.domains, "domains: needs an entry if people join by domain"),
        (len(site.name) <= 40 and is_one_line(site.name), "name: must be at most 40 printable characters"),
        (
            len(site.text) <= 1000 and is_one_line(site.text.replace("\n", "")),
            "text: must be at most 1,000 printable characters",
        ),
        (is_url and site.terms_url.isprintable(), "terms_url: must be an address such as https://example.org/terms"),
    ]
    return [fault for holds, fault in rules if not holds]


def _is_address(text: str) -> bool:
    """Return whether the text is HOST:PORT. Also accept an empty text, which means the default."""
    host, _, port = text.rpartition(":")
    return not text or (bool(host) and port.isascii() and port.isdigit() and 1 <= int(port) <= 65535)


def _is_server(host: str, port: int) -> bool:
    return bool(host) and (host.count(":") != 1 or host.startswith("/")) and 1 <= port <= 65535


def _strong(secret: str) -> bool:
    """Return whether the secret is long enough. Also accept an empty one, because a secret is then generated."""
    return not secret or len(secret) >= 16
