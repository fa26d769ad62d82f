"""Errors from listening on a port and from TLS handshakes."""

from cloudgrpc.base.catalogue import Shown
from cloudgrpc.errors.base import Cause, NotAllowed, NotNow, NotSignedIn, Place


class PlaintextRefused(NotNow):
    code = "plaintext_refused"
    words = "Listening on {host} without TLS would expose files and codes to the network."
    hint = (
        "Run {cloudgrpc:certs init} to create certificates. Or, if you trust the network, set allow_plaintext = true "
        "under [cluster]."
    )
    shown_in = Shown.TERMINAL
    host: str


class PlaintextCall(NotNow):
    code = "plaintext_call"
    words = (
        "{address} is a remote machine. Without TLS, codes, files and keys would be sent over the network in plaintext."
    )
    hint = (
        "Specify the CA certificate with --ca FILE (the admin can get it with {cloudgrpc:certs ca show}), or use "
        "--tls for a public CA. If you trust the network, you can set allow_plaintext = true under [cluster] instead."
    )
    shown_in = Shown.IN_ENGLISH
    address: str


class HttpInPlaintext(NotNow):
    code = "http_in_plaintext"
    words = "HTTP traffic on {host} would be sent over the network in plaintext, because TLS only covers gRPC."
    hint = (
        "Listen on 127.0.0.1 behind a TLS proxy. Or, if you trust the network, set allow_plaintext = true under "
        "[cluster]."
    )
    shown_in = Shown.TERMINAL
    host: str


class ProxyUntrusted(NotAllowed):
    code = "proxy_untrusted"
    words = "This port accepts plain HTTP only from a trusted proxy, and {sender} isn't one."
    hint = "Open the site at its public URL. If this is your proxy's IP address, add it to [gateway] trusted_proxies."
    shown_in = Shown.IN_ENGLISH
    sender: str


class Disagreed(NotNow):
    """The client and server couldn't connect because their TLS settings don't match."""

    address: str


class TlsExpected(Disagreed):
    code = "tls_expected"
    words = "{address} requires TLS, but the connection was made in plaintext."
    hint = (
        "Specify the CA certificate with --ca FILE (the admin can get it with {cloudgrpc:certs ca show}), or use "
        "--tls for a public CA. A node must join the cluster first: cloudgrpc node ID PORT CAPACITY_GB --join -"
    )
    shown_in = Shown.IN_ENGLISH


class PlaintextExpected(Disagreed):
    code = "plaintext_expected"
    words = "{address} isn't using TLS. Nothing was sent to it."
    hint = "Turn on TLS on that machine ({cloudgrpc:certs init}). Or, if you meant to use plaintext, {way_out}"
    shown_in = Shown.IN_ENGLISH
    way_out: str


class CertificateUntrusted(Disagreed):
    code = "certificate_untrusted"
    words = (
        "The certificate for {address} isn't signed by a trusted certificate authority ({reason}). Nothing was sent to "
        "that address."
    )
    hint = (
        "Check that the address is correct, then specify the CA certificate with --ca FILE. The admin can get this "
        "file by running {cloudgrpc:certs ca show}. If you're connecting a node, rejoin the cluster with --join."
    )
    shown_in = Shown.TERMINAL
    reason: Cause


class CertificateExpired(Disagreed):
    code = "certificate_expired"
    words = "The certificate for {address} has expired or isn't valid yet ({reason}). Nothing was sent to that address."
    hint = (
        "Check the clocks on both machines, then restart the gateway or node at that address to renew its certificate."
    )
    shown_in = Shown.TERMINAL
    reason: Cause


class CertificateElsewhere(Disagreed):
    code = "certificate_elsewhere"
    words = "{address} presented a certificate for {names}, not for {wanted}. Nothing was sent to it."
    hint = (
        "Use a hostname listed in the certificate, or ask the admin to add the one you're using: "
        "{cloudgrpc:certs init --name HOST}"
    )
    shown_in = Shown.TERMINAL
    names: str
    wanted: str


class CertificateRefused(Disagreed):
    code = "certificate_refused"
    words = "{address} rejected this machine's certificate: {reason}."
    hint = (
        "Check the log on the other machine. To get a new certificate for a node, run {cloudgrpc:certs invite ID}, "
        "then rejoin the cluster with --join."
    )
    shown_in = Shown.TERMINAL
    reason: Cause


class GrpcNotForwarded(NotNow):
    code = "grpc_not_forwarded"
    words = "{address} is a web server or proxy that didn't forward the gRPC request ({reason})."
    hint = (
        "Ask the admin to turn on HTTP/2 in the proxy, and to forward paths that start with /cloudstorage. or /grpc. "
        "to the gateway's gRPC port, with no size limit. Or connect to that port directly, with --gateway HOST:50051."
    )
    shown_in = Shown.IN_ENGLISH
    address: str
    reason: str


class AddressUnusable(NotNow):
    code = "address_unusable"
    words = "Can't listen on {host} port {port}: {reason}."
    hint = "Choose one of this machine's addresses and a port above 1023."
    shown_in = Shown.TERMINAL
    host: str
    port: int
    reason: Cause


class PortInUse(NotNow):
    code = "port_in_use"
    words = "Port {port} on {host} is in use by another program."
    hint = "Use {flag} to choose a different port."
    shown_in = Shown.TERMINAL
    port: int
    host: str
    flag: str


class HandshakeRefused(NotSignedIn):
    """Only in the events that 0.10.0 and earlier recorded."""

    code = "handshake_refused"
    words = "TLS handshake from {peer} to {place} failed: {reason}."
    hint = "If the connection came from one of your machines, check the error message on that machine."
    shown_in = Shown.IN_ENGLISH
    peer: str
    place: Place
    reason: Cause
