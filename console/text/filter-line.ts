/**
 * Parses and formats the event filter syntax. `id:welcome- region=eu refund` has an id prefix, a
 * tag and search text. Quotes preserve spaces and make their content literal.
 */

export interface LineFilter {
  readonly prefix?: string | undefined;
  readonly meta?: Readonly<Record<string, string>> | undefined;
  readonly text?: string | undefined;
}

const quoted = String.raw`"(?:[^"\\]|\\.)*"`;
const word = new RegExp(String.raw`(?:(id:)|(${quoted}|[^\s"=]+)=)?(${quoted}|\S+)`, "gs");

export function parseFilterLine(line: string): LineFilter {
  let prefix: string | undefined;
  const tags: [string, string][] = [];
  const texts: string[] = [];
  for (const [, id, tag, value = ""] of line.matchAll(word)) {
    if (id !== undefined) prefix = unquoted(value);
    else if (tag !== undefined) tags.push([unquoted(tag), unquoted(value)]);
    else texts.push(unquoted(value));
  }
  const meta = tags.length === 0 ? undefined : Object.fromEntries(tags);
  return { prefix, meta, text: texts.join(" ") || undefined };
}

export function formatFilterLine({ prefix, meta = {}, text }: LineFilter): string {
  const tags = Object.entries(meta).map(([name, value]) => `${plain(name)}=${plain(value)}`);
  return [prefix && `id:${plain(prefix)}`, ...tags, text && plain(text)].filter(Boolean).join(" ");
}

/** Parses a list of name=value tags. Throws a user-facing error if it contains anything else. */
export function parseTags(line: string): Readonly<Record<string, string>> {
  const { prefix, text = prefix, meta = {} } = parseFilterLine(line);
  if (text !== undefined) throw new Error(`Invalid tag "${text}": expected name=value`);
  return meta;
}

function plain(text: string): string {
  return /^(?!id:)[^\s"=]+$/.test(text) ? text : `"${text.replaceAll(/["\\]/g, "\\$&")}"`;
}

function unquoted(text: string): string {
  const isQuoted = new RegExp(`^${quoted}$`, "s").test(text);
  return isQuoted ? text.slice(1, -1).replaceAll(/\\(.)/gs, "$1") : text;
}
