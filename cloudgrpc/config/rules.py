"""Validate constraints that the settings' types can't express, such as rules involving several keys."""

from __future__ import annotations

import ipaddress
import re
from typing import TYPE_CHECKING, Any

from cloudgrpc.base.languages import TranslatableText
from cloudgrpc.base.text.invisible_characters import is_one_line
from cloudgrpc.base.text.reasons import format_setting_error
from cloudgrpc.config.rejected_values import add_rejected_value
from cloudgrpc.config.settings import is_home_url, is_local_http_url, is_this_machine
from cloudgrpc.config.urls import parse_server_url

if TYPE_CHECKING:
    from cloudgrpc.config.settings import Config, Site, Tier


EMAIL_PATTERN = r"[\w.+'-]+@[\w-]+(\.[\w-]+)+"
MAX_SIGN_IN_TEXT_LENGTH = 1000

SITE_RULES = {
    "country": "must be a country code, such as KE",
    "currency": "must be a currency code, such as KES",
    "time_zone": "must be a time zone name, such as Africa/Nairobi",
}


def validate_config(config: Config) -> list[str]:
    """Return all validation errors in the settings, each formatted as "[section] key: reason"."""
    cluster = config.cluster
    maintenance = config.upkeep
    drive = config.drive
    mail = config.mail
    campay = config.campay
    oidc = config.oidc
    hosts = {config.gateway.host, config.web_host, config.http.host}
    # Each rule has its result, its error message and, if the message should show it, the value.
    rules: list[tuple[Any, ...]] = [
        (
            cluster.write_quorum <= cluster.replication_factor,
            "[cluster] write_quorum: can't be greater than replication_factor",
        ),
        (cluster.offline_after_s > cluster.heartbeat_s, "[cluster] offline_after_s: must be greater than heartbeat_s"),
        (
            drive.shared_space or drive.new_account_mb > 0,
            "[drive] new_account_mb: can only be 0 when shared_space is enabled",
        ),
        (maintenance.grace_s > drive.upload_lease_s, "[upkeep] grace_s: must be greater than [drive] upload_lease_s"),
        (
            "@" in (mail.sender or mail.user or "@"),
            format_setting_error(
                "[mail] sender", TranslatableText("is required when [mail] user isn't an email address")
            ),
        ),
        (
            mail.security != "none" or is_this_machine(mail.host),
            '[mail] security: "none" is only allowed for a mail server on this machine',
        ),
        (
            all(re.fullmatch(EMAIL_PATTERN, email) for email in config.alerts.emails),
            format_setting_error("[alerts] emails", TranslatableText("must be valid email addresses")),
            config.alerts.emails,
        ),
        (
            is_one_line(mail.sender_name),
            format_setting_error("[mail] sender_name", TranslatableText("must contain only printable characters")),
            mail.sender_name,
        ),
        (
            bool(mail.password) or not mail.user,
            format_setting_error("[mail] password", TranslatableText("is required when [mail] user is set")),
        ),
        (
            bool(campay.password) or not campay.username,
            format_setting_error("[campay] password", TranslatableText("is required when [campay] username is set")),
        ),
        (
            campay.is_local or not campay.base_url.startswith("http://"),
            "[campay] base_url: must start with https://",
            campay.base_url,
        ),
        (bool(campay.host), "[campay] base_url: must be a URL", campay.base_url),
        (
            not oidc.issuer.startswith("http://") or is_local_http_url(oidc.issuer),
            "[oidc] issuer: must start with https://",
            oidc.issuer,
        ),
        (
            bool(oidc.issuer) == bool(oidc.client_id) == bool(oidc.client_secret),
            "[oidc] issuer, client_id, client_secret: must be set together",
        ),
        (is_one_line(oidc.name), "[oidc] name: must contain only printable characters", oidc.name),
        (config.web.public_url or not oidc.issuer, "[web] public_url: is required when [oidc] issuer is set"),
        (
            not config.database.host or all(_is_server(*server) for server in config.database.servers),
            "[database] host: must be HOST or HOST:PORT, or a comma-separated list of these",
            config.database.host,
        ),
        (
            not config.node.gateways
            or all(address.strip() and _is_address(address.strip()) for address in config.node.gateways.split(",")),
            "[node] gateways, --gateway: must be HOST:PORT, or a comma-separated list of these",
            config.node.gateways,
        ),
        (
            _is_address(config.node.address) and re.fullmatch(r"[A-Za-z0-9.:\[\]-]{0,255}", config.node.address),
            "[node] address: must be HOST:PORT",
            config.node.address,
        ),
        # These two values are written into a systemd unit as root during an upgrade.
        (
            _is_address(cluster.listen) and is_one_line(cluster.listen),
            "[cluster] listen: must be HOST:PORT",
            cluster.listen,
        ),
        (
            is_one_line(config.gateway.host),
            format_setting_error("[gateway] host", TranslatableText("must contain only printable characters")),
            config.gateway.host,
        ),
        (
            config.gateway.processes == 1 or not cluster.gateway_host,
            "[gateway] processes: must be 1 when [cluster] gateway_host is set (a server with no public domain)",
        ),
        (
            all(map(_is_network, config.gateway.trusted_proxies)),
            "[gateway] trusted_proxies: each entry must be an IP address or a network, such as 172.18.0.0/16",
            config.gateway.trusted_proxies,
        ),
        (config.gateway.number <= config.gateway.processes, "[gateway] number: can't be greater than processes"),
        (
            config.gateway.processes == 1
            or (bool(config.database.host and config.http.port) and hosts == {"127.0.0.1"}),
            (
                "[gateway] processes: multiple processes require PostgreSQL, [http] port, and host set to 127.0.0.1 "
                "for gateway, web and http"
            ),
        ),
        (
            bool(config.tls.certificate_file) == bool(config.tls.key_file),
            "[tls] certificate_file, key_file: must be set together",
        ),
        (
            all(map(_is_valid_other_url, config.web.other_urls)),
            (
                "[web] other_urls: each entry must be a URL such as https://drive.example.org, or http://192.168.1.20 "
                "on a home network"
            ),
            config.web.other_urls,
        ),
        (
            _are_hosts_distinct(config.web.public_url, *config.web.other_urls),
            "[web] other_urls: each URL must have a unique hostname, different from the one in public_url",
            config.web.other_urls,
        ),
        (
            _is_contact(config.web.security_contact),
            "[web] security_contact: must be an email address or a URL starting with https://",
            config.web.security_contact,
        ),
        *((False, f"[payments] {key}: {reason}") for key, reason in validate_tiers(config.payments.tiers)),
        *(
            (False, format_setting_error(f"[site] {key}", reason), getattr(config.site, key))
            for key, reason in validate_site(config.site)
        ),
        (_is_strong(config.admin.key), "[admin] key: must be at least 16 characters"),
        (_is_strong(config.cluster.secret), "[cluster] secret: must be at least 16 characters"),
        (
            all(map(_is_strong, cluster.old_secrets)),
            "[cluster] old_secrets: each secret must be at least 16 characters",
        ),
        (_is_strong(config.gateway.digest_key), "[gateway] digest_key: must be at least 16 characters"),
    ]
    return [add_rejected_value(error, *value) if value else error for is_valid, error, *value in rules if not is_valid]


def validate_tiers(tiers: tuple[Tier, ...]) -> list[tuple[str, str]]:
    """Return the tiers' validation errors as (key, reason) pairs."""
    texts = [text for tier in tiers for text in (tier.tier_id, tier.name, tier.description)]
    rules = [
        (len({tier.tier_id for tier in tiers}) == len(tiers), "tiers", "must each have a unique tier_id"),
        (all(map(is_one_line, texts)), "tiers", "name and description must contain only printable characters"),
    ]
    return [(key, reason) for is_valid, key, reason in rules if not is_valid]


def validate_site(site: Site) -> list[tuple[str, str]]:
    """Return the site settings' validation errors as (key, reason) pairs."""
    are_domains = all(
        re.fullmatch(r"(?ai)([a-z0-9-]{1,63}\.){1,9}[a-z0-9-]{2,63}", domain)
        for domain in (*site.domains, *site.blocked_domains)
    )
    is_url = not site.terms_url or re.fullmatch(r"https?://[^\s/?#]\S{0,2000}", site.terms_url)
    rules = [
        (
            are_domains and max(len(site.domains), len(site.blocked_domains)) <= 1000,
            "domains",
            "must be a list of up to 1,000 domains, such as example.org",
        ),
        (re.fullmatch("[A-Z]{2}", site.country), "country", SITE_RULES["country"]),
        (re.fullmatch("[A-Z]{3}", site.currency), "currency", SITE_RULES["currency"]),
        (
            re.fullmatch(r"(?a)([\w+-]{1,30}(/[\w+-]{1,30}){0,2})?", site.time_zone),
            "time_zone",
            SITE_RULES["time_zone"],
        ),
        (site.join != "domain" or site.domains, "domains", "can't be empty when sign-up is restricted by domain"),
        (
            len(site.name) <= 40 and is_one_line(site.name),
            "name",
            TranslatableText("must be at most 40 printable characters"),
        ),
        (
            len(site.text) <= MAX_SIGN_IN_TEXT_LENGTH and is_one_line(site.text.replace("\n", "")),
            "text",
            "must be at most 1,000 printable characters",
        ),
        *(
            (
                len(getattr(site, key)) <= 200 and is_one_line(getattr(site, key)),
                key,
                TranslatableText("must be a single line of up to 200 characters"),
            )
            for key in ("seller_name", "seller_address", "seller_tax_id", "server_countries")
        ),
        (is_url and site.terms_url.isprintable(), "terms_url", "must be a URL, such as https://example.org/terms"),
        (
            re.fullmatch(r"(?a)([\w.+'-]{1,64}@[\w-]{1,63}(\.[\w-]{1,63}){1,5})?", site.contact_email),
            "contact_email",
            TranslatableText("must be an email address, such as help@example.org"),
        ),
        (
            re.fullmatch(r"(\+?[0-9]([ .-]?[0-9]){2,14})?", site.contact_phone),
            "contact_phone",
            "must be a phone number, with or without + and the country code",
        ),
        (
            re.fullmatch(r"(\+[1-9]([ .-]?[0-9]){6,14})?", site.contact_whatsapp),
            "contact_whatsapp",
            "must be a phone number starting with + and the country code",
        ),
    ]
    return [(key, reason) for is_valid, key, reason in rules if not is_valid]


def _is_address(text: str) -> bool:
    """Return whether `text` is HOST:PORT or empty (which means the default)."""
    host, _, port = text.rpartition(":")
    return not text or (bool(host) and port.isascii() and port.isdigit() and 1 <= int(port) <= 65535)


def _is_network(text: str) -> bool:
    try:
        ipaddress.ip_network(text, strict=False)
    except ValueError:
        return False
    return True


def _is_valid_other_url(url: str) -> bool:
    parts = parse_server_url(url)
    if parts is None or not re.fullmatch(r"(?a)[\w.:-]+", parts.host):
        return False
    return parts.scheme == "https" or is_home_url(url)


def _are_hosts_distinct(*urls: str) -> bool:
    """Return whether the URLs have distinct hostnames, since cookies and HSTS ignore scheme and port."""
    hosts = [parts.host for parts in map(parse_server_url, urls) if parts]
    return len(set(hosts)) == len(hosts)


def _is_contact(text: str) -> bool:
    """Return whether `text` is empty, an email address, or an HTTPS URL in printable ASCII."""
    return bool(re.fullmatch(rf"(?a)(https://\w[!-~]*|{EMAIL_PATTERN})?", text))


def _is_server(host: str, port: int) -> bool:
    return bool(host) and (host.count(":") != 1 or host.startswith("/")) and 1 <= port <= 65535


def _is_strong(secret: str) -> bool:
    """Return whether the secret is long enough, or empty (in which case one is generated)."""
    return not secret or len(secret) >= 16
