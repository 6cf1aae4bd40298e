/** Parses sizes such as 512MB, 1.5GB and 4096. Units are powers of 1024, and MiB means MB. */

export const sizeUnits = { B: 1, KB: 2 ** 10, MB: 2 ** 20, GB: 2 ** 30, TB: 2 ** 40 } as const;

/** Returns undefined if the text is invalid or not a whole number of bytes. */
export function parseSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)\s?([kmgt]?)(i?)(b?)$/i.exec(text.trim());
  if (match === null) return undefined;
  const [, amount = "", prefix = "", binary = "", byte = ""] = match;
  if (binary !== "" && (prefix === "" || byte === "")) return undefined;
  const unit = `${prefix.toUpperCase()}B` as keyof typeof sizeUnits;
  const bytes = Number(amount) * sizeUnits[unit];
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}
