// Adds as the hub's `increment` edit does, for a part that a transaction has opened.

import {Float} from "../json.js";

export type Amount = number|bigint|string;

/** The number `units / 10 ** scale`. */
interface Decimal {
  units: bigint;
  scale: number;
}

// The hub's limits for a number in a string.
const MAX_LENGTH = 200;
const MAX_EXPONENT = 200;

/** An absent value counts as 0. Returns undefined unless both terms are numbers, or the first is a decimal string. */
export function sum(value: unknown, amount: Amount): Amount|Float|undefined {
  if (typeof value === "string" || (value === undefined && typeof amount === "string")) {
    return decimalSum(value ?? "0", String(amount));
  }
  const term = value instanceof Float ? value.value : value === undefined ? 0 : value;
  if (!isNumber(term) || !isNumber(amount)) return undefined;
  if (value instanceof Float) return new Float(value.value + Number(amount));
  if (![term, amount].every(isInteger)) return Number(term) + Number(amount);
  const exact = BigInt(term) + BigInt(amount);
  return Number.isSafeInteger(Number(exact)) ? Number(exact) : exact;
}

function isNumber(value: unknown): value is number|bigint {
  return typeof value === "number" || typeof value === "bigint";
}

export function isInteger(value: unknown): value is number|bigint {
  return typeof value === "bigint" || Number.isSafeInteger(value);
}

function decimalSum(firstText: string, secondText: string): string|undefined {
  const first = parseDecimal(firstText);
  const second = parseDecimal(secondText);
  if (!first || !second) return undefined;
  const scale = Math.max(0, first.scale, second.scale);
  const rescaled = (term: Decimal): bigint => term.units * 10n ** BigInt(scale - term.scale);
  const units = rescaled(first) + rescaled(second);
  const digits = String(units < 0n ? -units : units).padStart(scale + 1, "0");
  const unsigned = scale > 0 ? `${digits.slice(0, -scale)}.${digits.slice(-scale)}` : digits;
  return units < 0n ? `-${unsigned}` : unsigned;
}

function parseDecimal(text: string): Decimal|undefined {
  const match = text.length <= MAX_LENGTH ? /^([+-]?)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i.exec(text) : null;
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = match ?? [];
  if (whole + fraction === "" || Math.abs(Number(exponent)) > MAX_EXPONENT) return undefined;
  return {units: BigInt(sign + whole + fraction), scale: fraction.length - Number(exponent)};
}
