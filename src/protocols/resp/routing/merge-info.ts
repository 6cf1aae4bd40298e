/** Merges the INFO output of all processes by adding up their counters. */
import { formatHumanReadableBytes } from "../commands/info.ts";

const added = new RegExp(
  "^(?:\\w+_clients|used_memory(?:_rss)?|total_\\w+|instantaneous_\\w+|rejected_connections|" +
    "expired_keys|evicted_keys|keyspace_\\w+|tracking_total_\\w+|used_cpu_(?:sys|user)|" +
    "rdb_changes_since_last_save)$",
);
/** Matches the fields whose value is a list of name=number pairs. */
const listed = /^(?:cmdstat_|errorstat_|db\d+$)/;

type Section = Map<string, string>;

/**
 * Merges INFO texts. A field that is not a counter keeps its first value, except that "err" wins.
 */
export function mergeInfoReplies(texts: readonly string[]): string {
  const sections = new Map<string, Section>();
  for (const text of texts) {
    let section: Section = new Map();
    for (const line of text.split("\r\n").filter((each) => each !== "")) {
      if (line.startsWith("#")) sections.set(line, (section = sections.get(line) ?? new Map()));
      else add(section, line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 1));
    }
  }
  const shown = [...sections].map(([title, section]) => {
    const lines = [...section].map(([name, value]) => {
      const bytes = name.endsWith("_human") ? section.get(name.replace("_human", "")) : undefined;
      return `${name}:${bytes === undefined ? value : formatHumanReadableBytes(Number(bytes))}\r\n`;
    });
    return `${title}\r\n${lines.join("")}`;
  });
  return shown.join("\r\n");
}

function add(section: Section, name: string, value: string): void {
  const known = section.get(name);
  if (known === undefined || value === "err") section.set(name, value);
  else if (listed.test(name)) section.set(name, addLists(known, value));
  else if (added.test(name)) {
    const decimals = value.split(".")[1]?.length ?? 0;
    section.set(name, (Number(known) + Number(value)).toFixed(decimals));
  }
}

function addLists(first: string, second: string): string {
  const a = numbersIn(first);
  const b = numbersIn(second);
  const sum = (name: string): number => (a.get(name) ?? 0) + (b.get(name) ?? 0);
  const ttlOf = (each: typeof a): number => (each.get("avg_ttl") ?? 0) * (each.get("expires") ?? 0);
  const valueOf = (name: string): string | number => {
    if (name === "usec_per_call") return (sum("usec") / Math.max(1, sum("calls"))).toFixed(2);
    if (name !== "avg_ttl") return sum(name);
    return Math.round((ttlOf(a) + ttlOf(b)) / Math.max(1, sum("expires")));
  };
  return [...a.keys()].map((name) => `${name}=${valueOf(name)}`).join(",");
}

function numbersIn(list: string): ReadonlyMap<string, number> {
  const pairs = list.split(",").map((pair) => pair.split("="));
  return new Map(pairs.map(([name = "", value]) => [name, Number(value)]));
}
