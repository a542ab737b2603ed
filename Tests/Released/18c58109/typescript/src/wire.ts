// Converts field names between the client's camelCase and the hub's snake_case. The application's own JSON, such as a
// task's payload, passes through untouched.

import {MAP_FIELDS, OPAQUE_FIELDS} from "./generated/fields.js";
import {Float} from "./json.js";
import {setOwn} from "./json-parser.js";

export function toWire(value: unknown): unknown {
  return convert(value, key => key.replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`));
}

/** The caller states the type, which comes from the hub's OpenAPI description. */
export function fromWire<T>(value: unknown): T {
  return convert(value, key => key.replace(/(?<=[a-z])_([a-z])/g, (_, letter: string) => letter.toUpperCase())) as T;
}

function convert(value: unknown, rename: (key: string) => string, isMap = false): unknown {
  if (typeof value !== "object" || value === null || value instanceof Date) return value;
  if (value instanceof Float) return value.value;
  if (Array.isArray(value)) return value.map(item => convert(item, rename));
  const converted: Record<string, unknown> = {};
  for (const [key, item] of Object.entries(value)) {
    if (isMap) {
      setOwn(converted, key, convert(item, rename));
    } else {
      const name = rename(key);
      const isListedIn = (fields: ReadonlySet<string>) => fields.has(key) || fields.has(name);
      setOwn(converted, name, isListedIn(OPAQUE_FIELDS) ? item : convert(item, rename, isListedIn(MAP_FIELDS)));
    }
  }
  return converted;
}
