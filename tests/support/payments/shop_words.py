"""Find sales-related words, which must not appear on a server that doesn't sell storage."""

import re

_ENGLISH = r"buy\w*|bought|pay|pay(ing|ments?)|paid|prices?|vouchers?|gifts?|renew\w*|receipts?|purchases?|sell\w*|sold"
_ENGLISH_BUSINESS = r"sales?|bill|revenue|customers?"
_FRENCH = r"ach[eè]t\w*|achats?|pay[eéa]\w*|paiements?|prix|tarifs?|coupons?|cadeaux?|renouvel\w*|votre reçu|reçus"
_FRENCH_BUSINESS = r"vend(re|s|u|eur)?|ventes?|factur\w*|recettes"
_NAMES = r"MTN|Campay|Orange Money|XAF|FCFA"
_WORDS = re.compile(rf"\b(?:{_ENGLISH}|{_ENGLISH_BUSINESS}|{_FRENCH}|{_FRENCH_BUSINESS}|{_NAMES})\b", re.IGNORECASE)


def find_shop_words(text: str) -> list[str]:
    return [match[0] for match in _WORDS.finditer(text)]
