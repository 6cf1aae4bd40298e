/** Quotes user input for use in InfluxQL statements and shell commands. */

/** Quotes an InfluxQL identifier. */
export function quoteIdentifier(name: string): string {
  return `"${name.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
}

export function quoteLiteral(text: string): string {
  return `'${text.replaceAll(/['\\]/g, "\\$&").replaceAll("\n", "\\n")}'`;
}

/** Returns an InfluxQL regular expression that matches the literal text, ignoring case. */
export function substringRegex(text: string): string {
  const plain = text.replaceAll(/[^\w\u0080-\uFFFF]/g, (each) => {
    return `\\x${each.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
  return `/(?i)${plain}/`;
}

export function quoteShellArg(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
