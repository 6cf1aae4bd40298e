/**
 * Truncates values for error messages, because serializing all of a large value would be too slow.
 */

/** Returns a copy of `value` that is cut off once its JSON exceeds `chars` characters. */
export function truncateValue(value: unknown, chars: number): unknown {
  return truncate(value, { left: chars });
}

function truncate(value: unknown, budget: { left: number }): unknown {
  budget.left--;
  if (typeof value === "string") {
    const text = value.slice(0, Math.max(0, budget.left) + 1);
    budget.left -= text.length;
    return text;
  }
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) {
    const items: unknown[] = [];
    for (const item of value) {
      if (budget.left < 0) break;
      items.push(truncate(item, budget));
    }
    return items;
  }
  const fields: [string, unknown][] = [];
  for (const name in value) {
    if (budget.left < 0) break;
    budget.left -= name.length;
    fields.push([name, truncate((value as Record<string, unknown>)[name], budget)]);
  }
  return Object.fromEntries(fields);
}
