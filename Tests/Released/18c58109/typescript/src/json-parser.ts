import {Float, hideFloats, Json, JsonObject, MAX_DEPTH} from "./json.js";

const NUMBER = /-?(?:0|[1-9]\d*)(\.\d+)?([eE][+-]?\d+)?/y;
const UNESCAPED = /[^"\\\u0000-\u001f]*/y;

/**
 * Parses JSON with exact numbers, as {@link Json} describes them. `JSON.parse` rounds a number before a reviver sees
 * it, and Node 20 does not give the reviver the source text. Throws a `SyntaxError` for invalid JSON.
 *
 * @param exactFloats Pass false to read `2.0` as the plain number 2. See {@link hideFloats}.
 */
export function parse(text: string, exactFloats = true): Json {
  return new Parser(text, exactFloats).document();
}

/** Sets an own property. An assignment to `__proto__` would replace the object's prototype instead. */
export function setOwn<T>(object: Record<string, T>, key: string, value: T): void {
  if (key === "__proto__") {
    Object.defineProperty(object, key, {value, enumerable: true, writable: true, configurable: true});
  } else {
    object[key] = value;
  }
}

class Parser {
  private position = 0;
  /** How many of the floats read so far are still to be hidden by their array or object. */
  private floatsToHide = 0;

  constructor(private readonly text: string, private readonly exactFloats: boolean) {}

  document(): Json {
    const value = this.value(0);
    if (this.peek() !== undefined) throw this.unexpected();
    return value instanceof Float && !this.exactFloats ? value.value : value;
  }

  private value(depth: number): Json {
    if (depth > MAX_DEPTH) throw new SyntaxError(`JSON is nested deeper than ${MAX_DEPTH} levels`);
    const outerFloats = this.floatsToHide;
    switch (this.peek()) {
      case "{":
        return this.finish(this.object(depth), outerFloats);
      case "[":
        return this.finish(this.array(depth), outerFloats);
      case `"`:
        return this.string();
      case "t":
        return this.literal("true", true);
      case "f":
        return this.literal("false", false);
      case "n":
        return this.literal("null", null);
      default:
        return this.number();
    }
  }

  private finish(container: Json[]|JsonObject, outerFloats: number): Json {
    if (this.floatsToHide === outerFloats) return container;
    this.floatsToHide = outerFloats;
    return hideFloats(container);
  }

  private object(depth: number): JsonObject {
    const object: JsonObject = {};
    this.expect("{");
    if (this.accept("}")) return object;
    do {
      const key = this.string();
      this.expect(":");
      setOwn(object, key, this.value(depth + 1));
    } while (this.accept(","));
    this.expect("}");
    return object;
  }

  private array(depth: number): Json[] {
    const array: Json[] = [];
    this.expect("[");
    if (this.accept("]")) return array;
    do {
      array.push(this.value(depth + 1));
    } while (this.accept(","));
    this.expect("]");
    return array;
  }

  private string(): string {
    this.expect(`"`);
    const start = this.position - 1;
    while (this.position < this.text.length) {
      UNESCAPED.lastIndex = this.position;
      UNESCAPED.test(this.text);
      this.position = UNESCAPED.lastIndex;
      const character = this.text[this.position];
      // JSON.parse checks the escapes. It also copies, whereas a slice would keep the whole response in memory.
      if (character === `"`) return JSON.parse(this.text.slice(start, ++this.position)) as string;
      if (character !== "\\") break;
      this.position += 2;
    }
    throw this.unexpected();
  }

  private number(): number|bigint|Float {
    NUMBER.lastIndex = this.position;
    const match = NUMBER.exec(this.text);
    if (!match) throw this.unexpected();
    this.position = NUMBER.lastIndex;
    const [digits = "", fraction, exponent] = match;
    const value = Number(digits);
    if (!Number.isFinite(value)) throw new SyntaxError(`the number before position ${this.position} is too large`);
    if (!fraction && !exponent) return Number.isSafeInteger(value) ? value : BigInt(digits);
    if (!Number.isSafeInteger(value)) return value;
    if (!this.exactFloats) this.floatsToHide++;
    return new Float(value);
  }

  private literal<T>(word: string, value: T): T {
    if (!this.text.startsWith(word, this.position)) throw this.unexpected();
    this.position += word.length;
    return value;
  }

  /** Skips whitespace and returns the next character. */
  private peek(): string|undefined {
    for (;; this.position++) {
      const character = this.text[this.position];
      if (character !== " " && character !== "\n" && character !== "\r" && character !== "\t") return character;
    }
  }

  private accept(character: string): boolean {
    if (this.peek() !== character) return false;
    this.position++;
    return true;
  }

  private expect(character: string): void {
    if (!this.accept(character)) throw this.unexpected();
  }

  private unexpected(): SyntaxError {
    const found = this.position < this.text.length ? JSON.stringify(this.text[this.position]) : "end";
    return new SyntaxError(`unexpected ${found} in JSON at position ${this.position}`);
  }
}
