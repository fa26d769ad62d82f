"""An allow-list for the strings that may appear in the smoke test report.

A provider may put a name, number or token anywhere, even in a field name, so we don't try to find and redact them.
Instead, a string is only allowed if it's a version, one of our error codes, or made up of the words below.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any

from cloudgrpc.errors import CATALOGUE

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    type Fact = bool | int | str | Sequence[Fact] | Mapping[str, Fact] | None

UNLISTED = "unlisted"

FIELD_WORDS = (
    "access,address,amount,app,balance,charge,client,code,correlator,cost,count,created,credit,currency,data,date,"
    "datetime,debit,delivery,description,detail,email,endpoint,error,errors,expires,external,extra,fee,field,first,"
    "from,group,history,id,in,info,last,message,messages,mtn,name,net,next,non,number,operator,orange,outbound,page,"
    "parts,phone,previous,reason,recipients,redirect,ref,reference,request,resource,response,responsecode,"
    "responsedescription,result,results,sender,signature,sms,state,status,text,time,to,token,total,transaction,"
    "transactions,tx,type,url,user,ussd,uuid"
)
STATUS_WORDS = (
    "accepted,cancelled,completed,declined,done,expired,failed,ok,paid,pending,processing,ready,refunded,rejected,"
    "success,successful,unsupported,waiting"
)
TYPE_WORDS = "boolean,decimal,empty,integer,list,null,object,string"
OTHER_WORDS = (
    "android,demo,get,head,heic,heif,image,iphone,jpeg,momo,money,none,png,post,production,sandbox,ssl,"
    "starttls,webp,xaf"
)
WORDS = frozenset(f"{FIELD_WORDS},{STATUS_WORDS},{TYPE_WORDS},{OTHER_WORDS}".split(","))

# Splits snake_case, camelCase and names such as SMSMessageData into words.
WORD = re.compile(r"[A-Z]+(?![a-z])|[A-Z]?[a-z]+")
NAME = re.compile(r"[A-Za-z_/]{1,60}")

# An IP address has four parts and a phone number has longer parts, so neither can be mistaken for a version.
VERSION = re.compile(r"[0-9]{1,2}\.[0-9]{1,2}\.[0-9]{1,2}")

MAX_DEPTH = 4
MAX_FIELDS = 60


def sanitise(fact: Fact) -> Fact:
    """Return `fact` with every string that isn't allowed, including keys, replaced by `UNLISTED`."""
    if isinstance(fact, str):
        return _sanitise_text(fact)
    if isinstance(fact, dict):
        return {_sanitise_text(name): sanitise(value) for name, value in fact.items()}
    if isinstance(fact, list):
        return [sanitise(item) for item in fact]
    return fact if isinstance(fact, int | None) else UNLISTED


def describe_json_shape(value: Any, depth: int = 0) -> Fact:
    """Return the field names and types of parsed JSON, without values. A list is described by its last item."""
    if isinstance(value, dict) and depth < MAX_DEPTH:
        return {name: describe_json_shape(value[name], depth + 1) for name in list(value)[:MAX_FIELDS]}
    if isinstance(value, list) and depth < MAX_DEPTH:
        return [describe_json_shape(item, depth + 1) for item in value[-1:]]
    if value == "":
        return "empty_string"
    names = {bool: "boolean", int: "integer", float: "decimal", str: "string", dict: "object", list: "list"}
    return names.get(type(value), "null")


def _sanitise_text(text: str) -> str:
    if not text or text in CATALOGUE or VERSION.fullmatch(text):
        return text
    is_made_of_words = NAME.fullmatch(text) and all(word.lower() in WORDS for word in WORD.findall(text))
    return text if is_made_of_words else UNLISTED
