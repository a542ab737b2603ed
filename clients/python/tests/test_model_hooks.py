"""Writing a model, or making its policy, does not run its hooks."""

import dataclasses
from typing import Annotated

import pydantic
import pytest
from moaiflow import DocumentWrite, policy_for
from pydantic import AfterValidator, BaseModel, Field, PrivateAttr

CALLS = []


def note(value=0):
    CALLS.append(value)
    return value


class PostInit(BaseModel):
    def model_post_init(self, _):
        note()


class Init(BaseModel):
    def __init__(self, **fields):
        super().__init__(**note(fields))


class FieldValidator(BaseModel):
    n: Annotated[int, AfterValidator(note)] = 0


class ModelValidator(BaseModel):
    @pydantic.model_validator(mode="after")
    def check(self):
        return note(self)


class Private(BaseModel):
    _number: int = PrivateAttr(default_factory=note)


class Excluded(BaseModel):
    number: int = Field(default_factory=note, exclude=True)


class Serialized(PostInit):
    @pydantic.model_serializer(mode="wrap")
    def write(self, handler):
        return handler(self)


@dataclasses.dataclass
class Plain:
    def __post_init__(self):
        note()


@pytest.mark.parametrize(
    "model", [PostInit, Init, FieldValidator, ModelValidator, Private, Excluded, Serialized, Plain])
def test_no_hook_runs_again(model):
    outer = pydantic.create_model("Outer", items=(list[model], ...), other=(model | None, None))
    values = [model(), outer(items=[model()])]
    CALLS.clear()
    for value in values:
        DocumentWrite.merge("k", value)
        policy_for("k", type(value))
    assert CALLS == []
