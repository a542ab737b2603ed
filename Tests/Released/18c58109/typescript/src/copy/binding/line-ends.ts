import type {Splice} from "../values/splices.js";

/**
 * Translates between a stored text and a field's value. A textarea shows CRLF and CR as LF, and an input drops all line
 * breaks. The stored text keeps those that the user does not delete.
 */
export class LineEnds {
  private readonly pattern: RegExp;
  private readonly shownAs: string;

  constructor(isMultiline: boolean) {
    this.pattern = isMultiline ? /\r\n?/g : /[\r\n]+/g;
    this.shownAs = isMultiline ? "\n" : "";
  }

  shown(stored: string): string {
    return stored.replace(this.pattern, this.shownAs);
  }

  /** The result is wrong if the splice joins or splits a CRLF. */
  shownSplice(stored: string, {start, end, text}: Splice): Splice {
    const shownStart = this.shown(stored.slice(0, start)).length;
    return {start: shownStart, end: shownStart + this.shown(stored.slice(start, end)).length, text: this.shown(text)};
  }

  storedSplice(stored: string, splice: Splice): Splice {
    const end = this.storedIndex(stored, splice.end, "before");
    const start = Math.min(end, this.storedIndex(stored, splice.start, "after"));
    const firstBreak = stored.indexOf("\n");
    let text = stored[firstBreak - 1] === "\r" ? splice.text.replaceAll("\n", "\r\n") : splice.text;
    // A lone CR and a following LF would turn into one line break.
    if (this.shownAs && stored[start - 1] === "\r" && (text || stored.slice(end)).startsWith("\n")) text = `\n${text}`;
    return {start, end, text};
  }

  /** @param side Where the index is if the field has dropped line breaks exactly there. */
  private storedIndex(stored: string, shownIndex: number, side: "before"|"after"): number {
    let index = shownIndex;
    for (const {index: start = 0, 0: found = ""} of stored.matchAll(this.pattern)) {
      if (start > index || (start === index && (this.shownAs || side === "before"))) break;
      index += found.length - this.shownAs.length;
    }
    return index;
  }
}
