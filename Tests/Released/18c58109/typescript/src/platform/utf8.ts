import {isNode, nodeModule} from "./node-modules.js";

const encoder = new TextEncoder();
const buffer = isNode() ? nodeModule("node:buffer").Buffer : undefined;

export function encodeUtf8(text: string): Uint8Array {
  return buffer ? buffer.from(text) : encoder.encode(text);
}

export function utf8Length(text: string): number {
  return buffer ? buffer.byteLength(text) : encoder.encode(text).length;
}

/** Orders strings by their UTF-8 bytes. `<` compares UTF-16 units, which puts emoji before U+E000 to U+FFFF. */
export function compareUtf8(first: string, second: string): number {
  let index = 0;
  while (index < first.length && first.charCodeAt(index) === second.charCodeAt(index)) index++;
  return (first.codePointAt(index) ?? -1) - (second.codePointAt(index) ?? -1);
}
