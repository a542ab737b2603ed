"""Compresses records, since format 2."""

from __future__ import annotations

import base64
import zlib

# Records are too short to compress well on their own, so zlib starts with the text that most of them contain. This
# dictionary is part of the stored format. Never change it.
_DICTIONARY = (
    b"langchain_core.messages.tool ToolMessage tool_call_id langchain_core.messages.human HumanMessage "
    b"langchain_core.messages.ai AIMessage content additional_kwargs response_metadata invalid_tool_calls "
    b"usage_metadata model_validate_json counters_since_delta_snapshot channel_versions versions_seen "
    b"updated_channels __input__ __start__ source loop step parents +00:00 \\u0000"
    b'{"task":"","writes":{"0":{"channel":"messages","path":"~__pregel_pull, ","value":{"type":"msgpack","bytes":"'
    b'"}},"1":{"channel":"branch:to:":{"type":"null","bytes":"","version":'
    b'{"thread":"","namespace":"","id":"","parent":"","run":null,"checkpoint":{"type":"msgpack","bytes":"'
    b'"},"metadata":{"type":"msgpack","bytes":""},"values":{"messages":{"type":"msgpack","blob":{"blob":"'
    b'","chunks":1,"delta":"d00000"},"size":,"cost":,"cipher":"}},"replayed":[],"snapshots":{"')
# Up to this size, a record and the dictionary fit in a window of 8 KiB. The default compressor would allocate 256 KiB.
_SMALL_BYTES = 4_096


def compress(data: bytes) -> str:
    if len(data) <= _SMALL_BYTES:
        compressor = zlib.compressobj(wbits=13, memLevel=5, zdict=_DICTIONARY)
    else:
        compressor = zlib.compressobj(zdict=_DICTIONARY)
    return base64.b64encode(compressor.compress(data) + compressor.flush()).decode()


def decompress(text: str) -> bytes:
    """Raises `ValueError` if the text is damaged."""
    decompressor = zlib.decompressobj(zdict=_DICTIONARY)
    try:
        data = decompressor.decompress(base64.b64decode(text))
    except zlib.error as error:
        raise ValueError(error) from error
    if not decompressor.eof:
        raise ValueError("the compressed data is truncated")
    return data
