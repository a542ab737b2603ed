"""Variants of the text shapes with Windows line ends."""

from dataclasses import replace

from ..tree import Node, Operation, Shape

LINE_ENDS = ("\r\n", "\n")


def with_crlf(shape: Shape) -> Shape:
    """Most bases have CRLF, and a writer sometimes converts the whole file."""

    def render(root: Node) -> str:
        text: str = shape.render(root)
        return text.replace("\n", root.fill("{line_end}"))

    root = replace(shape.root, fields={**shape.root.fields, "line_end": LINE_ENDS}, operations=Operation.CHANGE)
    return replace(shape, name=f"{shape.name}-crlf", root=root, render=render)
