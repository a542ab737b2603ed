"""Files on documents, for the frameworks that give their agents file tools.

The file `/a/b.md` is the key `PREFIX/a/b.md`. A text file is a register that holds a string. A binary file is a
register that holds `{"base64": "…"}`. Folders are not stored, so a folder exists while it contains a file.
An archive that is larger than one value is stored in parts, as `parts.py` describes.
"""
