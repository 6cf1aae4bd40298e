/** Manipulates JSON as text, because parsing would round large numbers and reorder some fields. */

const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s"{}[\],:]+/g;
/** The maximum indentation depth. Beyond it, the output would be mostly spaces. */
const LEVELS_MAX = 40;

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export function indentJson(json: string): string {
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

/** Splits a JSON object or array into a map from field names or indexes to compact JSON text. */
export function splitJsonMembers(json: string): Map<string, string> {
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

/** Builds the text of a JSON object from values that are already JSON text. */
export function buildJsonObject(members: Iterable<readonly [string, string]>): string {
  return `{${Array.from(members, ([name, json]) => `${JSON.stringify(name)}:${json}`).join(",")}}`;
}
