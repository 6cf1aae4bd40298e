/** JSON as text. Parsing it would round large numbers, and change the order of some fields. */

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Deeper levels are indented no further: the spaces would be more than the text. */
const LEVELS_MAX = 40;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export function indented(json: string): string {
  let level = 0;
  const line = (): string => `\n${"  ".repeat(Math.min(level, LEVELS_MAX))}`;
  const parts = Array.from(json.matchAll(tokens), ([token]) => {
    if (token === "{" || token === "[") level++;
    else if (token === "}" || token === "]") level--;
    if (token === "{" || token === "[" || token === ",") return token + line();
    return token === "}" || token === "]" ? line() + token : token === ":" ? ": " : token;
  });
  return parts.join("");
}

/** The fields of an object, or the items of an array by their numbers, each without spaces. */
export function membersOf(json: string): Map<string, string> {
  const members = new Map<string, string>();
  let level = 0;
  let text = "";
  let name: string | undefined;
  for (const [token] of json.matchAll(tokens)) {
    if (token === "}" || token === "]") level--;
    if ((level === 1 && token === ",") || (level === 0 && text !== "")) {
      members.set(name ?? String(members.size), text);
      text = "";
    } else if (level === 1 && token === ":") {
      name = JSON.parse(text);
      text = "";
    } else if (level > 0) text += token;
    if (token === "{" || token === "[") level++;
  }
  return members;
}

/** Of values that are JSON already. */
export function objectOf(members: Iterable<readonly [string, string]>): string {
  return `{${Array.from(members, ([name, json]) => `${JSON.stringify(name)}:${json}`).join(",")}}`;
}
