/** Formats a count with a noun that has a regular plural: "1 point", "2 points". */
export function pluralize(count: number, plural: string): string {
  return `${count} ${count === 1 ? plural.replace(/s$/, "") : plural}`;
}
