"""Decide from the response body whether an SMS service accepted a message.

Some services return HTTP 200 even when they reject an SMS (for example, when the credit has run out), and only report
the failure in the body. Three such services are recognised by their field names. For any other, the admin configures a
string that only appears in successful responses.
"""

import re


def is_accepted(answer: str, expected: str) -> bool:
    """Return whether the body of a successful HTTP response says that the SMS was accepted.

    `expected` is the [sms] accepted setting, and whitespace is ignored when matching it. If it's "", any response from
    an unknown service counts as accepted, because resending an SMS costs money.
    """
    compact = "".join(answer.split())
    if expected:
        return "".join(expected.split()) in compact

    # Africa's Talking responds with JSON or XML. Its codes 100 to 102 mean processed, sent and queued.
    if "SMSMessageData" in compact:
        return bool(re.search(r"statusCode\W+10[012]\b|status\W+Success\b", compact))

    # Infobip sorts its many statuses into groups.
    if "groupName" in compact:
        return not re.search(r"groupName\W+(REJECTED|UNDELIVERABLE|EXPIRED)\b", compact)

    # Nexah returns 1 or 0 for the request as a whole, then a status for each number.
    if '"responsecode"' in compact and '"responsedescription"' in compact:
        return not re.search(r'"responsecode":"?0\b|"status":"error"', compact)
    return True
