"""Load the settings from config.toml, .env, the environment and command-line flags.

Later sources override earlier ones. All errors are reported together, each with its source.
"""

from __future__ import annotations

import functools
import logging
import os
import re
import unicodedata
from pathlib import Path
from typing import TYPE_CHECKING, Any, get_args, get_type_hints

import msgspec
from msgspec import Struct

from cloudgrpc.base.old_formats import encodings
from cloudgrpc.base.old_formats.settings import REMOVED_SETTINGS
from cloudgrpc.base.text import numbers, text_files
from cloudgrpc.base.text.reasons import format_setting_error, join_reasons
from cloudgrpc.config.pasted_values import clean_value
from cloudgrpc.config.rejected_values import add_rejected_value
from cloudgrpc.config.rules import validate_config
from cloudgrpc.config.settings import Config, Logging, Prefixes, PublicUrl, Texts, Tier
from cloudgrpc.config.urls import parse_server_url
from cloudgrpc.errors import SettingsWrong

if TYPE_CHECKING:
    from collections.abc import Mapping

    from cloudgrpc.config.scopes import ClientScope

# Secrets that can be rotated without a restart. The secret's file is reloaded when it changes, and may list several
# accepted secrets, one per line.
ROTATABLE_SECRETS = frozenset({("cluster", "secret"), ("encryption", "master_key")})

# Secrets that can also be read from a file. To give the path, add "_file" to the setting's name.
SECRET_KEYS = frozenset(
    {
        ("gateway", "digest_key"),
        ("database", "password"),
        ("cluster", "secret"),
        ("encryption", "master_key"),
        ("store", "secret"),
        ("mail", "password"),
        ("oidc", "client_secret"),
        ("sms", "url"),
        ("sms", "body"),
        ("sms", "header"),
        ("sms", "token_url"),
        ("sms", "token_body"),
        ("sms", "token_header"),
        ("campay", "password"),
        ("campay", "webhook_key"),
        ("admin", "key"),
    }
)

# Settings whose values are never shown.
REDACTED_KEYS = SECRET_KEYS | {
    ("cluster", "old_secrets"),
    ("encryption", "old_master_keys"),
    ("alerts", "webhook_url"),
    ("alerts", "ping_url"),
}

# Environment variables with established names, mapped to their settings.
VARIABLE_ALIASES = {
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
    "CAMPAY_ALLOW_SANDBOX": ("campay", "allow_sandbox"),
    "CLOUDGRPC_CA": ("tls", "ca_file"),
}
PREFIX = "CLOUDGRPC_"

# Variables that use the settings prefix but aren't settings. Read by cli/, base/deployment.py and host/serve/.
NON_SETTING_VARIABLES = frozenset({"CLOUDGRPC_CONFIG", "CLOUDGRPC_CONTAINER", "CLOUDGRPC_URL", "CLOUDGRPC_OWNER"})

# Read by client/access_key.py.
KEY_VARIABLES = frozenset({"CLOUDGRPC_KEY", "CLOUDGRPC_KEY_FILE"})

# Read by the modules in client/.
CLIENT_VARIABLES = frozenset({"CLOUDGRPC_DEDUPLICATE", "CLOUDGRPC_DIRECT", "CLOUDGRPC_RETRY_S"})

Key = tuple[str, str]

# Maps a setting's (section, key) to its (source, value).
Raw = dict[Key, tuple[str, object]]


def load(
    path: Path | None = None,
    environment: Mapping[str, str] | None = None,
    flags: Mapping[Key, object] | None = None,
    folder: Path | None = None,
    tolerated: list[str] | None = None,
    *,
    given: set[Key] | None = None,
    scope: ClientScope | None = None,
) -> Config:
    """Read all sources and return the effective settings.

    `path`: the TOML file, which must exist. If None, `config.toml` in `folder` is used if it exists.

    `environment`: defaults to this process's environment. `flags`: settings from the command line.

    `folder`: the folder containing `config.toml` and `.env`. Defaults to the working directory.

    `tolerated`: if provided, errors are appended to this list instead of being raised, and invalid settings fall back
    to their defaults.

    `given`: if provided, every key that a source sets is added to this set, even if it's set to its default value.

    `scope`: if provided, settings outside it are ignored, unless they're in `path`.

    Raises: SettingsWrong with all errors, one per line.
    """
    folder = folder or Path.cwd()
    variables = os.environ if environment is None else environment
    errors: list[str] = [] if tolerated is None else tolerated
    read_sources = functools.partial(_read_sources, path, folder, variables, flags or {})
    raw = read_sources(errors=errors, scope=scope)
    if given is not None:
        given.update(raw)
    config, value_errors = _build_and_validate(raw)
    if scope and value_errors:
        # Ignoring a setting must not cause an error. For example, [gateway] processes is only valid with a database.
        _, unscoped_errors = _build_and_validate(read_sources(errors=[], scope=None))
        value_errors = [error for error in value_errors if error in unscoped_errors]
    errors += value_errors
    if errors and tolerated is None:
        raise SettingsWrong(faults=join_reasons(errors))
    return config


def _read_sources(
    path: Path | None,
    folder: Path,
    variables: Mapping[str, str],
    flags: Mapping[Key, object],
    *,
    errors: list[str],
    scope: ClientScope | None,
) -> Raw:
    raw = _from_file(path or folder / "config.toml", path is not None, errors, None if path else scope)
    raw |= _from_dotenv(folder / ".env", variables, errors, scope)
    raw |= _from_environment(_select_variables(variables, scope), "environment", errors)
    return raw | {key: (f"command line: [{key[0]}] {key[1]}", value) for key, value in flags.items()}


def _build_and_validate(raw: Raw) -> tuple[Config, list[str]]:
    errors: list[str] = []
    config = _build_config(_resolve_files(raw, errors), errors)
    # Anyone who can read a printed code can sign in with it.
    if ("mail", "print_codes") not in raw and config.is_reachable:
        config = msgspec.structs.replace(config, mail=msgspec.structs.replace(config.mail, print_codes=False))
    return config, errors + validate_config(config)


@functools.cache
def sections() -> dict[str, type[Struct]]:
    return dict(get_type_hints(Config))


@functools.cache
def _section_fields(section: str) -> dict[str, Any]:
    return get_type_hints(sections()[section], include_extras=True)


def _is_known(section: str, key: str) -> bool:
    return section in sections() and (
        key in _section_fields(section)
        or (key.endswith("_file") and (section, key.removesuffix("_file")) in SECRET_KEYS)
    )


@functools.cache
def _log_removed(source: str) -> None:
    """Log a removed setting, only once however often the settings are loaded."""
    logging.getLogger(__name__).warning("%s is ignored, because this setting has been removed", source)


def _from_file(path: Path, required: bool, errors: list[str], scope: ClientScope | None) -> Raw:
    """Return the TOML file's values by section and key, each with its source for error messages.

    Errors are appended to `errors` instead of being raised, so they can all be reported together. A missing file is
    only an error if it's `required`.
    """
    try:
        # Another project's file may use any encoding.
        if scope and not _parse_client_toml(text_files.read(path, errors="replace"), scope):
            return {}
        text = text_files.read(path)
        tables = _parse_client_toml(text, scope) if scope else _parse_toml(text)
    except FileNotFoundError:
        if required:
            errors.append(f"{path}: file not found")
        return {}
    except (OSError, ValueError) as error:
        errors.append(format_setting_error(str(path), _describe_read_error(error)))
        return {}
    raw: Raw = {}
    for section, table in tables.items():
        if not isinstance(table, dict) or section not in sections():
            errors.append(f"{path}: [{section}]: unknown section; choose from {', '.join(sections())}")
            continue
        for key, value in table.items():
            if _is_known(section, key):
                raw[section, key] = (f"{path}: [{section}] {key}", value)
            elif (section, key) in REMOVED_SETTINGS:
                _log_removed(f"{path}: [{section}] {key}")
            else:
                errors.append(
                    f"{path}: [{section}] {key}: unknown key; choose from {', '.join(_section_fields(section))}"
                )
    return raw


def _parse_client_toml(text: str, scope: ClientScope) -> dict[str, Any]:
    """Return only the settings in `scope`, from a file that may belong to another project.

    Raises: ValueError if the file isn't valid TOML and may contain such a setting.
    """
    try:
        tables = _parse_toml(text)
    except ValueError:
        names = "|".join(scope.sections | {section for section, _ in scope.keys})
        if re.search(rf"(?m)^[^\w#\n]*(?:{names})\b", text):
            raise
        return {}
    selected = {section: table for section, table in tables.items() if section in scope.sections}
    for section, key in scope.keys:
        if isinstance(tables.get(section), dict) and key in tables[section]:
            selected.setdefault(section, {})[key] = tables[section][key]
    # Many programs have a [logging] level, with values of their own such as "WARN".
    try:
        msgspec.convert(selected.get("logging", {}), Logging)
    except msgspec.ValidationError:
        del selected["logging"]
    return selected


def _parse_toml(text: str) -> dict[str, Any]:
    """Parse TOML, with clearer messages for common mistakes.

    Raises: ValueError. If the cause is a pasted character that only looks like a space or a quote, the message names
    it.
    """
    import tomllib

    try:
        return tomllib.loads(text, parse_float=numbers.parse_float_or_text)
    except tomllib.TOMLDecodeError as error:
        position = re.search(r"line (\d+), column (\d+)", str(error))
        line = text.split("\n")[int(position[1]) - 1] if position else ""
        if numbers.describe_ambiguity(line.partition("=")[2].partition("#")[0]):
            raise ValueError(
                f"{error}: use a format like 2000 or 1.5 for numbers, and put any other text in quotes"
            ) from error
        char = line[int(position[2]) - 1 :][:1] if position else ""
        if char.isascii() or char.isalnum():
            raise
        name = unicodedata.name(char, "special character").lower()
        raise ValueError(f"{error}: unexpected {name}; use plain spaces and straight quotes") from error


def _is_variable_ignored(name: str, scope: ClientScope | None) -> bool:
    """Return whether a variable is known to be outside `scope`. A typo such as CLOUDGRPC_GATWAY_HOST isn't."""
    if scope is None:
        return False
    if name in NON_SETTING_VARIABLES:
        return name != "CLOUDGRPC_CONFIG"
    section, key = VARIABLE_ALIASES.get(name) or _split_variable(name)
    return section in sections() and not scope.includes(section, key)


def _split_variable(name: str) -> Key:
    section, _, key = name.removeprefix(PREFIX).lower().partition("_")
    return section, key


def _select_variables(variables: Mapping[str, str], scope: ClientScope | None) -> dict[str, str]:
    return {name: value for name, value in variables.items() if not _is_variable_ignored(name, scope)}


def _mentions_setting(text: str, scope: ClientScope) -> bool:
    names = re.findall(rf"(?:{PREFIX}|{'|'.join(VARIABLE_ALIASES)})\w*", text.upper())
    return not all(_is_variable_ignored(name, scope) for name in names)


def _describe_read_error(error: OSError | ValueError) -> str:
    return error.reason if isinstance(error, text_files.NotUnicodeError) else str(error)


def _from_dotenv(path: Path, environment: Mapping[str, str], errors: list[str], scope: ClientScope | None) -> Raw:
    try:
        # Another project's file may use any encoding.
        if scope and not _mentions_setting(text_files.read(path, errors="replace"), scope):
            return {}
        text = text_files.read(path)
    except FileNotFoundError, IsADirectoryError:
        # The path may be a folder, because some people name their virtual environment .env.
        return {}
    except (OSError, ValueError) as error:
        errors.append(format_setting_error(str(path), _describe_read_error(error)))
        return {}
    from cloudgrpc.config import env_file

    # A lowercase name only counts as a mistyped setting if a section name follows the prefix. Other names are free for
    # use in `${...}`.
    section_names = "|".join(sections())
    pattern = re.compile(rf"\b(?:{PREFIX}\w+|(?i:{PREFIX}(?:{section_names})_)\w+|{'|'.join(VARIABLE_ALIASES)})\b")
    if ignored := {name for name in pattern.findall(text) if _is_variable_ignored(name.upper(), scope)}:
        pattern = re.compile(rf"(?!(?:{'|'.join(ignored)})\b){pattern.pattern}")
    secrets = {f"{PREFIX}{section}_{key}".upper() for section, key in SECRET_KEYS}
    secrets |= {name for name, key in VARIABLE_ALIASES.items() if key in SECRET_KEYS}
    texts = {f"{PREFIX}site_{key}".upper() for key in _section_fields("site") if key != "join"}
    variables, line_errors = env_file.parse(text, environment, env_file.SettingNames(pattern, secrets, texts))
    variables = _select_variables(variables, scope)
    errors += [f".env: {fault}" for fault in line_errors]
    for name in (variables.keys() & NON_SETTING_VARIABLES) - environment.keys():
        errors.append(f".env: {name}: can only be set as an environment variable; export it instead")
    return _from_environment(variables, ".env", errors)


def _from_environment(variables: Mapping[str, str], source: str, errors: list[str]) -> Raw:
    raw: Raw = {}
    for name, value in variables.items():
        if name in VARIABLE_ALIASES:
            raw[VARIABLE_ALIASES[name]] = (f"{source}: {name}", value)
        elif name in KEY_VARIABLES:
            # Reject an access key in .env. If it were silently ignored, the command would run with a session's broader
            # permissions.
            if source == ".env":
                errors.append(
                    f"{source}: {name}: can only be set as an environment variable; export it instead, or use "
                    "--key-file"
                )
        elif name in CLIENT_VARIABLES:
            if source == ".env":
                errors.append(f"{source}: {name}: can only be set as an environment variable; export it instead")
        elif name.startswith(PREFIX) and name not in NON_SETTING_VARIABLES:
            section, key = _split_variable(name)
            if _is_known(section, key):
                raw[section, key] = (f"{source}: {name}", value)
            elif (section, key) in REMOVED_SETTINGS:
                _log_removed(f"{source}: {name}")
            else:
                errors.append(f"{source}: {name}: unknown setting")
    return raw


def _resolve_files(raw: Raw, errors: list[str]) -> Raw:
    """Replace each secret's `_file` setting with the plain setting, using the file's contents as its value."""
    resolved: Raw = {}
    for (section, key), (source, value) in raw.items():
        plain = key.removesuffix("_file")
        if plain == key or (section, plain) not in SECRET_KEYS:
            resolved[section, key] = (source, value)
        elif (section, plain) in ROTATABLE_SECRETS and value == "":
            continue
        elif (section, plain) in raw:
            errors.append(f"{source}: {plain} is also set; use one or the other")
        else:
            decode = encodings.decode_digest_key if plain == "digest_key" else text_files.decode
            try:
                content = decode(Path(str(value)).expanduser().read_bytes()).strip()
            except (OSError, ValueError) as error:
                errors.append(format_setting_error(source, _describe_read_error(error)))
                continue
            if content:
                resolved[section, plain] = (source, content)
                if (section, plain) in ROTATABLE_SECRETS:
                    resolved[section, key] = (source, value)
            else:
                errors.append(f"{source}: {value} is empty")
    return resolved


def _build_config(raw: Raw, errors: list[str]) -> Config:
    """Build the config one setting at a time, since converting a whole section reports only its first error."""
    built: dict[str, Any] = {}
    used_sections = {section for section, _ in raw}
    for section, section_type in sections().items():
        # Skip sections with no values set, because evaluating the type hints of every section would add 10 ms to
        # startup.
        if section not in used_sections:
            continue
        values = {}
        for key, hint in _section_fields(section).items():
            if (section, key) in raw:
                source, value = raw[section, key]
                try:
                    values[key] = _convert(clean_value(section, key, value), hint)
                except (msgspec.DecodeError, ValueError) as error:
                    reason = _describe_rejection(error, hint)
                    if (section, key) not in REDACTED_KEYS:
                        reason = add_rejected_value(reason, value)
                    errors.append(format_setting_error(source, reason))
        built[section] = section_type(**values)
    return Config(**built)


def _describe_rejection(error: Exception, hint: Any) -> str:
    if not isinstance(error, msgspec.DecodeError):
        return str(error)
    # Wrong type, invalid value, or a list that isn't valid JSON.
    from cloudgrpc.config import validation_messages

    return validation_messages.explain(error, hint)


def _convert(value: object, hint: Any) -> Any:
    """Convert a value to its setting's type.

    Strings, such as those from the environment, are also parsed as numbers, booleans or JSON lists.

    Raises: msgspec.DecodeError, or ValueError for an ambiguous number.
    """
    if hint == tuple[Tier, ...]:
        tiers = msgspec.json.decode(value) if isinstance(value, str) else value
        return msgspec.convert([*map(_rename_price_key, tiers)] if isinstance(tiers, list) else tiers, hint)
    if not isinstance(value, str):
        return msgspec.convert(value, hint)
    if hint in (Prefixes, Texts):
        return msgspec.json.decode(value, type=hint)
    if hint == PublicUrl and value and not ((url := parse_server_url(value)) and url.scheme):
        raise msgspec.ValidationError("invalid URL")
    ambiguity = numbers.describe_ambiguity(value)
    if ambiguity and (get_args(hint) or (hint,))[0] in (int, float):
        raise ValueError(ambiguity)
    return msgspec.convert(value, hint, strict=False)


def _rename_price_key(tier: object) -> object:
    """Rename a tier's `price` key to `price_xaf`. A tier with both is left unchanged, and rejected later."""
    if not isinstance(tier, dict) or "price_xaf" in tier:
        return tier
    return {"price_xaf" if key == "price" else key: value for key, value in tier.items()}
