/** Returns 16 random hexadecimal digits. */
export function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(8)), byte => byte.toString(16).padStart(2, "0")).join("");
}

/** Returns a globally unique string. A page that was loaded over plain HTTP has no `crypto.randomUUID`. */
export function uniqueKey(): string {
  return crypto.randomUUID?.() ?? randomId() + randomId();
}
