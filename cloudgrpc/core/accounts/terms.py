"""Write the terms and the privacy notice: the operator's own, or a template that is filled from the settings."""

import hashlib
import math
from typing import NamedTuple
from urllib.parse import urlsplit

from cloudgrpc.catalogue import Entry
from cloudgrpc.config import Config
from cloudgrpc.core.accounts.site import SiteSettings
from cloudgrpc.core.database.node_backups import KEPT_OF_EACH, STRIDES

# Any change of these words makes every customer accept again.
ENGLISH = """This text is a template. A lawyer must read it before anybody relies on it.\n
Terms
{title} stores your files. It is run by {seller}.[ Write to us at {contact}.][ See also {url}.] Your files \
remain yours. Store and share nothing that is illegal or deceives others, or we may end your links or disable your \
account. Prices and durations are shown before you pay. The service can fail, so keep a copy of what you cannot lose.\n
Your data
We keep your name, e-mail address, files, shares and payments, and the IP addresses and devices that use \
your account, to provide, bill and protect the service.[{is_encrypted:if} Files are encrypted on our disks.] \
We are technically able to read your files.\n
Where
Countries of our servers: {countries}.[ Outside services get the data that they need, possibly abroad: \
{services}.]\n
How long
The trash is emptied after {trash_days} days, a closed account after {closed_days} days, and the history \
after {event_days} days. Deleted data stays on our disks and in automatic backups for about {backup_days} more days. \
Records of payments stay.[ After {excess_days} days over your quota we warn you, and then delete the excess.]\
[ After {idle_days} days without use we warn the owner of an empty free account, and then remove it.]\n
Your rights
Under "Account" you can download and correct your data, and withdraw your consent by closing the \
account. You may complain to the data protection authority. We tell you of a breach, and ask again if this text \
changes."""
FRENCH = """Ce texte est un modèle. Un juriste doit le relire avant que l'on s'y fie.\n
Conditions
{title} conserve vos fichiers. Ce service est exploité par {seller}.[ Écrivez-nous à {contact}.]\
[ Voir aussi {url}.] Vos fichiers restent les vôtres. Ne stockez et ne partagez rien d'illégal ou de trompeur, sinon \
nous pouvons fermer vos liens ou désactiver votre compte. Les prix et les durées sont affichés avant le paiement. \
Le service peut tomber en panne : gardez une copie de ce qui est irremplaçable.\n
Vos données
Nous conservons vos nom, adresse e-mail, fichiers, partages et paiements, ainsi que les adresses IP et \
les appareils qui utilisent votre compte, pour fournir, facturer et protéger le service.[{is_encrypted:if} Les \
fichiers sont chiffrés sur nos disques.] Nous avons la possibilité technique de lire vos fichiers.\n
Où
Pays de nos serveurs : {countries}.[ Des services extérieurs reçoivent les données dont ils ont besoin, \
éventuellement à l'étranger : {services}.]\n
Combien de temps
La corbeille est vidée après {trash_days} jours, un compte fermé après {closed_days} jours et \
l'historique après {event_days} jours. Les données supprimées restent encore environ {backup_days} jours sur nos \
disques et dans les sauvegardes automatiques. Les traces des paiements sont conservées.[ Après {excess_days} jours \
au-delà de votre quota, nous vous prévenons, puis supprimons l'excédent.][ Après {idle_days} jours sans utilisation, \
nous prévenons le titulaire d'un compte gratuit vide, puis le supprimons.]\n
Vos droits
Sous « Compte », vous pouvez télécharger et corriger vos données, et retirer votre consentement en \
fermant le compte. Vous pouvez saisir l'autorité de protection des données. Nous vous informons de toute violation de \
données, et redemandons votre accord si ce texte change."""


class Terms(NamedTuple):
    """`version`: a digest of both texts, or "" if the drive has no terms."""

    version: str = ""
    english: str = ""
    french: str = ""


def of(site: SiteSettings, config: Config) -> Terms:
    """Return the terms in force. An operator's text in one language also stands for the other."""
    if not site.has_terms:
        return Terms()
    facts = _facts(site, config)
    own = site.terms_en or site.terms_fr
    english = own or facts.fill(ENGLISH)
    french = site.terms_fr or own or facts.fill(FRENCH)
    return Terms(hashlib.sha256(f"{english}\0{french}".encode()).hexdigest()[:12], english, french)


def preview(site: SiteSettings, config: Config) -> Terms:
    """Return the terms in force, or else the template without a version, for an operator to read first."""
    if site.has_terms:
        return of(site, config)
    return of(site.with_values({"server_countries": "…"}), config)._replace(version="")


def _facts(site: SiteSettings, config: Config) -> Entry:
    services = {
        "e-mail": config.mail.is_on and config.mail.host,
        "Mobile Money": config.campay.mode and "Campay",
        "SMS": urlsplit(config.sms.url).hostname,
        "supervision": urlsplit(config.alerts.webhook_url).hostname,
    }
    return Entry(
        title=site.title,
        seller=", ".join(filter(None, site.seller.split("\n"))),
        contact=site.contact_email,
        url=site.terms_url,
        is_encrypted=config.encryption.at_rest,
        countries=site.server_countries,
        services=", ".join(f"{name} ({purpose})" for purpose, name in services.items() if name),
        trash_days=math.ceil(config.drive.trash_days),
        closed_days=math.ceil(config.upkeep.closed_account_s / 86400),
        event_days=math.ceil(config.upkeep.event_days),
        backup_days=math.ceil(max(config.upkeep.grace_s, config.upkeep.backup_s * KEPT_OF_EACH * STRIDES[-1]) / 86400),
        excess_days=math.ceil(config.payments.remove_excess_days),
        idle_days=math.ceil(config.payments.expire_idle_days),
    )
