/** Every kind of row must count towards a storage quota, or be listed here with the reason. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { encodeKeyU8 } from "../../base/key.ts";
import { kindOfRow } from "./row-owners.ts";

/** The kinds are named by the first letter of their keys and, in a namespace's models, a number. */
const exempt: Readonly<Record<string, string>> = {
  "the server's own rows, which belong to no namespace":
    "A L O P X D0 D6 D7 D16 D18 D19 E0 E15 E28",
  "counted by the quota of a time series database": "S",
  "counted in the statistics of the topic (topic-usage-meter.ts)": "E3 E38",
  "a small definition, or a small row for each definition": "N D4 E1 E2 E6 E12 E14 E26 K0",
  "a small row for a counted key, document or event, deleted with it":
    "K3 D12 D13 E4 E10 E11 E13 E16 E17 E25 E27 E32",
  "exists only while a write, an index build or a task runs": "K5 D8 D14 D15 E22 E34 E35 E36",
  "a receipt, which expires and must be stored whenever its write is": "T D11",
};

/** Matches the definitions of key prefixes, such as `const prefix: Key = "A"`. */
const firstLetter =
  /\bconst \w*(?:[pP]refix|Kind|Key)(?:: Key)? = ["`]([A-Z])(?:[a-z]{0,2}["`]|\$|\\x)/g;
const numberedKinds = [
  ["D", "src/models/documents/rows.ts", /`D\$\{encodeKeyU8\((\d+)\)/g],
  ["E", "src/models/events/topics/rows.ts", /\browKindPrefix\((\d+)\)/g],
  ["K", "src/models/keys/rows.ts", /\bkind\((\d+)\)/g],
] as const;

function captures(file: string, pattern: RegExp): string[] {
  return Array.from(readFileSync(file, "utf8").matchAll(pattern), ([, found = ""]) => found);
}

function isCounted(name: string): boolean {
  const kind = kindOfRow(name.slice(0, 1) + encodeKeyU8(Number(name.slice(1))));
  return kind !== undefined && !["topic", "namespace"].includes(kind);
}

test("every kind of row is counted, or is exempt for a stated reason", () => {
  const files = ["models", "engine", "shard", "sharding", "cluster"].flatMap((layer) => {
    const names = readdirSync(`src/${layer}`, { recursive: true, encoding: "utf8" });
    return names.map((name) => `src/${layer}/${name}`);
  });
  const letters = files
    .filter((file) => file.endsWith(".ts") && !file.endsWith(".test.ts"))
    .flatMap((file) => captures(file, firstLetter))
    .filter((letter) => !numberedKinds.some(([numbered]) => numbered === letter));
  const numbered = numberedKinds.flatMap(([letter, file, pattern]) => {
    return captures(file, pattern).map((number) => letter + number);
  });
  const uncounted = new Set([...letters, ...numbered].filter((name) => !isCounted(name)));
  const listed = Object.values(exempt).flatMap((names) => names.split(" "));
  assert.deepEqual([...uncounted].toSorted(), listed.toSorted());
});
