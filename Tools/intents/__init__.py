"""Generates concurrent edits whose intended result is known, and judges what a merge makes of them.

A document is a tree of nodes with ids. Each writer edits its own copy of the tree, and a merge gets only the rendered
versions, which do not show the ids. `intent` compares the trees by id to find what the writers meant. `cases` then
compares a merge's result with that, after a parser has read both.
"""
