"""The hub keeps a Decimal within the bounds that its model declares, although JSON holds it as a string."""

from decimal import Decimal
from typing import Annotated

import pytest
from moaiflow import Edit, MergeRule, SchemaViolation, policy_for
from pydantic import AfterValidator, BaseModel, Field, create_model
from real_hub import SharedHubTests


class Wallet(BaseModel):
    balance: Annotated[Decimal, MergeRule("sum")] = Field(default=Decimal(0), ge=0)


def declared_bounds(schema: object) -> list[object]:
    if isinstance(schema, dict):
        own = [schema["x-decimal-bounds"]] if "x-decimal-bounds" in schema else []
        return own + declared_bounds(list(schema.values()))
    return [bounds for each in schema for bounds in declared_bounds(each)] if isinstance(schema, list) else []


@pytest.mark.parametrize(("annotation", "expected"), [
    (Annotated[Decimal, Field(ge=0, lt=Decimal("1E+2"))], [{"minimum": "0", "exclusiveMaximum": "100"}]),
    (Annotated[Decimal | None, Field(gt=Decimal("0.10000000000000000001"))],
     [{"exclusiveMinimum": "0.10000000000000000001"}]),
    (Annotated[Decimal, AfterValidator(abs), Field(le=Decimal("5.5"))], [{"maximum": "5.5"}]),
    (list[Annotated[Decimal, Field(le=5)]], [{"maximum": "5"}]),
    (Decimal, []),
    (Annotated[int, Field(ge=0)], []),
])
def test_a_policy_has_the_exact_bounds_of_a_decimal(annotation: object, expected: list[object]) -> None:
    assert declared_bounds(policy_for("k", create_model("Model", amount=(annotation, ...)))["schema"]) == expected


class DecimalBoundTests(SharedHubTests):
    def test_two_withdrawals_cannot_overdraw_a_balance(self) -> None:
        self.swarm.set_policy(policy_for("wallet", Wallet))
        base = self.alice.state.merge("wallet", Wallet(balance=Decimal(100)))
        self.alice.state.merge("wallet", Wallet(balance=Decimal(20)), base=base)
        self.assertRaises(SchemaViolation, self.bob.state.merge, "wallet", Wallet(balance=Decimal(30)), base=base)
        self.assertRaises(SchemaViolation, self.bob.state.edit, "wallet", Edit.increment("/balance", Decimal("-20.01")))
        self.assertEqual(self.swarm.state.value("wallet"), {"balance": "20"})
