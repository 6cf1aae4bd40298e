/**
 * Assembles complete responses to InfluxQL queries. InfluxDB truncates an unchunked response at its
 * max-row-limit, and does not mark it as partial if the limit falls between two series. The limit
 * does not apply to chunked responses, so every query requests chunks. Each chunk is one line of
 * JSON, and all but a statement's last chunk are marked as partial.
 */
import { CronosError } from "../../base/errors.ts";
import { tryOrUndefined } from "../../base/or-undefined.ts";

interface Table {
  readonly values?: readonly unknown[];
  readonly partial?: boolean;
}

interface Result {
  readonly statement_id?: number;
  readonly error?: string;
  readonly series?: readonly Table[];
  readonly partial?: boolean;
}

interface Chunk {
  readonly error?: string;
  readonly results?: readonly Result[];
}

/** Merges the chunks into the response that a server without a row limit would return. */
export function mergeQueryChunks(text: string, server: string): string {
  const results = new Map<number, Result>();
  for (const line of text.split("\n")) {
    if (line.trim() === "") continue;
    const { error, results: parts = [] } = chunkOf(line, server);
    if (error !== undefined) return JSON.stringify({ results: [{ error }] });
    for (const part of parts) {
      const { statement_id: id = 0, series = [] } = part;
      results.set(id, { ...part, series: joined(results.get(id)?.series ?? [], series) });
    }
  }
  const all = [...results.values()];
  if (all.length === 0 || all.some(isPartial)) throw truncated(server);
  return JSON.stringify({ results: all });
}

/** Throws if the last line of a response shows that the response is incomplete. */
export function throwIfResponseTruncated(line: string, server: string): void {
  if (line === "" || chunkOf(line, server).results?.some(isPartial)) throw truncated(server);
}

function isPartial({ error, partial, series = [] }: Result): boolean {
  return error === undefined && (partial === true || series.some((table) => table.partial));
}

function joined(before: readonly Table[], next: readonly Table[]): readonly Table[] {
  const last = before.at(-1);
  const first = next[0];
  if (last?.partial !== true || first === undefined) return [...before, ...next];
  const values = [...(last.values ?? []), ...(first.values ?? [])];
  return [...before.slice(0, -1), { ...first, values }, ...next.slice(1)];
}

function chunkOf(line: string, server: string): Chunk {
  const chunk = tryOrUndefined((): unknown => JSON.parse(line));
  if (hasLists(chunk, ["results", "series", "values"])) return chunk as Chunk;
  const expected = "expected the JSON of InfluxDB 1.x; check the path of the URL";
  const text = `${server} answers a query with ${JSON.stringify(line.slice(0, 60))}: ${expected}`;
  throw new CronosError("UNAVAILABLE", text);
}

/**
 * Checks the nesting of a chunk. Each name must be absent or an array, whose items are checked
 * against the remaining names.
 */
function hasLists(value: unknown, [name = "", ...inner]: readonly string[]): boolean {
  if (typeof value !== "object" || value === null) return false;
  const list: unknown = Reflect.get(value, name);
  if (list === undefined) return true;
  return Array.isArray(list) && (inner.length === 0 || list.every((item) => hasLists(item, inner)));
}

function truncated(server: string): CronosError {
  const advice = "set its max-row-limit to 0, or connect without a proxy that drops chunked=true";
  return new CronosError("UNAVAILABLE", `${server} sends only a partial answer: ${advice}`);
}
