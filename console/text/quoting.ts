/** Users' names and text inside statements and command lines. */

/** Of InfluxQL. */
export function identifier(name: string): string {
  return `"${name.replaceAll(/["\\]/g, "\\$&").replaceAll("\n", "\\n")}"`;
}

export function literal(text: string): string {
  return `'${text.replaceAll(/['\\]/g, "\\$&").replaceAll("\n", "\\n")}'`;
}

/** A regular expression of InfluxQL that finds this text, in any letter case. */
export function containing(text: string): string {
  const plain = text.replaceAll(/[^\w\u0080-\uFFFF]/g, (each) => {
    return `\\x${each.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
  return `/(?i)${plain}/`;
}

export function shellWord(text: string): string {
  return `'${text.replaceAll("'", String.raw`'\''`)}'`;
}
