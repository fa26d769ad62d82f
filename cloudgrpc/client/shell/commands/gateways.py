"""The shell's `gateways` command, which lists and forgets the gateways saved on this computer. It never contacts a
gateway.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cloudgrpc.client.terminal import render
from cloudgrpc.client.terminal.parser import Command, CommandParser
from cloudgrpc.client.terminal.subcommands import SubcommandSet, run_action
from cloudgrpc.client.trusted_gateways import KnownGateways
from cloudgrpc.errors import GatewayUnknown

if TYPE_CHECKING:
    import argparse

    from cloudgrpc.client.session import SessionStore


class GatewayCommands:
    def __init__(self, store: SessionStore, connected: str) -> None:
        """`connected` is the address of the gateway that this shell is using."""
        self._store = store
        self._trusted = KnownGateways(store.folder)
        self._connected = connected

    def build_commands(self) -> list[Command]:
        parser = CommandParser(
            "gateways",
            "List the gateways saved on this computer, or forget one.",
            "gateways\ngateways forget 127.0.0.1:50051",
        )
        parser.add_argument("--json", action="store_true", help="print as JSON")
        forget = SubcommandSet(parser, self._list).add(
            "forget",
            self._forget,
            "Remove a gateway's saved sign-in and forget that it uses TLS.",
            "gateways forget\ngateways forget 127.0.0.1:50051",
        )
        forget.add_argument(
            "address", metavar="HOST:PORT", nargs="?", help="gateway to forget (default: current gateway)"
        )
        return [Command("List or forget gateways saved on this computer.", parser, run_action)]

    def _list_addresses(self) -> list[str]:
        return sorted({*self._store.addresses(), *self._trusted.addresses(), self._store.last_address()} - {""})

    def _gateway_to_json(self, address: str) -> dict[str, object]:
        """Return the details saved on this computer for a gateway, as JSON data.

        "tls" is "ca" for stored CA certificates, "system" for the CAs that the system trusts, or null if the gateway
        isn't known to use TLS. "is_last" marks the gateway that was signed in to most recently.
        """
        sign_in = self._store.known(address)
        roots = self._trusted.roots(address)
        tls = "ca" if roots else "system"
        return {
            "address": address,
            "tls": None if roots is None else tls,
            "email": sign_in.email if sign_in else None,
            "is_last": address == self._store.last_address(),
        }

    def _list(self, args: argparse.Namespace) -> None:
        gateways = [self._gateway_to_json(address) for address in self._list_addresses()]
        if args.json:
            render.print_json(gateways)
        elif gateways:
            render.print_table(["Gateway", "TLS", "Signed in"], [_format_row(gateway) for gateway in gateways])
        else:
            print("No gateways are saved on this computer.")

    def _forget(self, args: argparse.Namespace) -> None:
        address = (self._connected if args.address is None else args.address).strip().lower()
        if address not in self._list_addresses():
            raise GatewayUnknown(address=address)
        # Remove the session before the TLS settings. Otherwise, an interruption could leave a token that the next shell
        # would send in plaintext.
        self._store.forget_gateway(address)
        self._trusted.forget(address)
        print(
            f"Removed {render.printable(address)} from your saved gateways. To use it again, start a new shell and "
            "sign in."
        )


def _format_row(facts: dict[str, object]) -> list[str]:
    signed_in = f"{facts['email'] or 'no'}{'  (last sign-in)' if facts['is_last'] else ''}"
    return [render.printable(str(cell)) for cell in (facts["address"], facts["tls"] or "no", signed_in)]
