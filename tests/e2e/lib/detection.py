"""Prints cases from public packages as JSON, for detection.test.mjs."""

import datetime
import decimal
import doctest
import enum
import importlib
import ipaddress
import json
import pathlib
import re
import uuid
from typing import Annotated, Any, Literal

import phonenumbers
import pydantic

# The modules of python-stdnum for the national identification numbers that the `pii` check knows, with a label for each.
IDS = {
    "au.tfn": "TFN", "be.nn": "rijksregister", "br.cpf": "CPF", "ca.sin": "SIN", "ch.ssn": "AHV", "cl.rut": "RUT", "cn.ric": "",
    "de.idnr": "Steuer-ID", "es.dni": "DNI", "es.nie": "", "fi.hetu": "", "fr.nir": "NIR", "gb.nhs": "NHS",
    "in_.aadhaar": "Aadhaar", "it.codicefiscale": "", "jp.in_": "個人番号", "kr.rrn": "", "mx.curp": "", "nl.bsn": "BSN",
    "no.fodselsnummer": "fnr", "pl.pesel": "PESEL", "se.personnummer": "personnummer", "tr.tckimlik": "kimlik",
    "za.idnr": "ID number",
}


def phones() -> list[dict[str, str]]:
    formats = phonenumbers.PhoneNumberFormat
    mobile = phonenumbers.PhoneNumberType.MOBILE
    examples = {r: phonenumbers.example_number_for_type(r, mobile) for r in phonenumbers.SUPPORTED_REGIONS}
    return [
        {
            "region": region,
            "international": phonenumbers.format_number(number, formats.INTERNATIONAL),
            "national": phonenumbers.format_number(number, formats.NATIONAL),
        }
        for region, number in sorted(examples.items())
        if number
    ]


def ids() -> list[dict[str, Any]]:
    """Takes each module's first example, and the numbers that differ from it in one of the last digits."""
    cases = []
    for name, label in IDS.items():
        module = importlib.import_module(f"stdnum.{name}")
        quoted = (re.findall(r"'(.+?)'", e.source) for e in doctest.DocTestParser().get_examples(module.__doc__ or ""))
        example = module.compact(next(q[0] for q in quoted if q and module.is_valid(q[0])))
        if name in ("cl.rut", "kr.rrn"):
            example = module.format(example)
        for at in [i for i, c in enumerate(example) if c.isdigit()][-2:]:
            for digit in "0123456789":
                number = example[:at] + digit + example[at + 1 :]
                cases.append({"kind": name, "label": label, "number": number, "valid": module.is_valid(number)})
    return cases


class Color(enum.Enum):
    RED = "red"


class Cat(pydantic.BaseModel):
    kind: Literal["cat"] = "cat"


class Dog(pydantic.BaseModel):
    kind: Literal["dog"] = "dog"
    friends: list[Dog] = []


def models() -> list[dict[str, Any]]:
    samples: list[tuple[Any, Any]] = [
        (tuple[int, str], (1, "a")), (set[int], {1, 2}), (dict[Color, int], {Color.RED: 1}),
        (Annotated[Cat | Dog, pydantic.Field(discriminator="kind")], Dog(friends=[Dog()])),
        (datetime.datetime, datetime.datetime(2026, 3, 4, 10)), (datetime.time, datetime.time(10)),
        (datetime.timedelta, datetime.timedelta(days=-1, seconds=2.5)), (decimal.Decimal, decimal.Decimal("1.5")),
        (pathlib.Path, pathlib.Path("a/b")), (uuid.UUID, uuid.UUID(int=1)), (bytes, b"a"), (int | None, None),
        (ipaddress.IPv4Network, ipaddress.IPv4Network("127.0.0.0/8")), (pydantic.SecretStr, pydantic.SecretStr("a")),
        (Annotated[str, pydantic.Field(pattern=r"^[\w-]+\s$")], "a-b "),
    ]
    adapters = [(pydantic.TypeAdapter(kind), value) for kind, value in samples]
    return [{"schema": a.json_schema(), "text": a.dump_json(value).decode()} for a, value in adapters]


print(json.dumps({"phones": phones(), "ids": ids(), "models": models()}))
