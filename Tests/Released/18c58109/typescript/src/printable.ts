// Control characters, line separators and bidirectional controls.
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
const SHORT_ESCAPES = new Map([["\n", "\\n"], ["\r", "\\r"], ["\t", "\\t"]]);

/** Escapes the characters with which another agent's text could control a terminal or forge a line of a log. */
export function printable(text: string): string {
  return text.replace(UNPRINTABLE, character => SHORT_ESCAPES.get(character) ?? unicodeEscape(character));
}

function unicodeEscape(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
}
