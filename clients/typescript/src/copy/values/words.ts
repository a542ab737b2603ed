// Words in a typed text (docs/internals/CopyProtocol.md, "Comparing texts").

const WITHOUT_SPACES = String.raw`[\u0e00-\u109f\u1780-\u17ff\u1950-\u1b7f\u2e80-\u312f\u3190-\ua4cf\ua980-\uaadf` +
    String.raw`\uf900-\ufaff\uff66-\uff9f\u{1aff0}-\u{1b2ff}\u{20000}-\u{3ffff}]`;
const IN_WORD = new RegExp(String.raw`(?!${WITHOUT_SPACES})[\p{L}\p{M}\p{Nd}]`, "u");
/** A mark, a joiner, a skin tone or a tag. */
const EXTENDS_GRAPHEME = /\p{M}|\u200d|[\u{1f3fb}-\u{1f3ff}]|[\u{e0020}-\u{e007f}]/u;
const REGIONAL_INDICATOR = /[\u{1f1e6}-\u{1f1ff}]/u;

/** The start of the word, number or grapheme that reaches up to an index. */
export function wordStart(text: string, index: number): number {
  let start = index;
  while (start > 0) {
    const previous = start - characterBefore(text, start).length;
    if (!isInWord(text, previous) && !splitsGrapheme(text, start)) break;
    start = previous;
  }
  return start;
}

/** The end of the word, number or grapheme that continues at an index. */
export function wordEnd(text: string, index: number): number {
  let end = index;
  while (end < text.length && (isInWord(text, end) || splitsGrapheme(text, end))) end += characterAt(text, end).length;
  return end;
}

function isInWord(text: string, index: number): boolean {
  return IN_WORD.test(characterAt(text, index)) || (index > 0 && /^\d[.,]\d$/.test(text.slice(index - 1, index + 2)));
}

function splitsGrapheme(text: string, index: number): boolean {
  const left = characterBefore(text, index);
  const right = characterAt(text, index);
  if (!left || !right) return false;
  const isInFlags = REGIONAL_INDICATOR.test(left) && REGIONAL_INDICATOR.test(right);
  return isInFlags || left === "\u200d" || EXTENDS_GRAPHEME.test(right);
}

function characterAt(text: string, index: number): string {
  return text.slice(index, index + ((text.codePointAt(index) ?? 0) > 0xffff ? 2 : 1));
}

function characterBefore(text: string, index: number): string {
  return text.slice(Math.max(0, index - ((text.codePointAt(index - 2) ?? 0) > 0xffff ? 2 : 1)), index);
}
