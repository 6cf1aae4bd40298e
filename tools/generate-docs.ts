/**
 * Generates the documentation's tables of settings, metrics and HTTP paths from the code. Each
 * table is written between two comments in its page:
 *
 *   <!-- table settings -->
 *   <!-- end -->
 *
 *   generate-docs           writes the tables into docs/
 *
 * generate-docs.test.ts fails when a page differs from the code.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { routes } from "../src/protocols/http/routes.ts";
import {
  settingDeclarations,
  environmentVariableName,
  settingNames,
} from "../src/server/config/declaration.ts";
import type { SettingDeclaration } from "../src/server/config/setting.ts";
import { standaloneClusterView } from "../src/protocols/http/route.ts";
import { ServerMetrics } from "../src/server/metrics/server-metrics.ts";
import { isMainModule, projectRoot } from "./source-tree.ts";

/** The pages that contain generated tables. */
export const generatedPages = [
  "docs/reference/configuration.md",
  "docs/reference/http.md",
  "docs/operations/running.md",
] as const;

type Table = () => string | Promise<string>;

const tables: Readonly<Record<string, Table>> = {
  settings: settingsTable,
  metrics: metricsTable,
  paths: pathsTable,
};

/** Returns the page with its tables regenerated. Throws for an unknown table name. */
export async function withGeneratedTables(page: string): Promise<string> {
  let result = page;
  for (const [whole, start = "", name = ""] of page.matchAll(tablePattern)) {
    const table = tables[name];
    if (table === undefined) throw new Error(`Unknown table ${JSON.stringify(name)}`);
    const rows = await table();
    result = result.replace(whole, () => `${start}\n${rows}\n<!-- end -->`);
  }
  return result;
}

const tablePattern = /(<!-- table (\w+) -->)\n[^]*?<!-- end -->/g;

function settingsTable(): string {
  const rows = settingNames.map((name) => {
    const { form, default: initial, help, reload }: SettingDeclaration = settingDeclarations[name];
    const flag = form === "" ? `--${name}` : `--${name} ${form}`;
    const quoted = [flag, environmentVariableName(name), initial].map((text) => `\`${text}\``);
    return `| ${[...quoted, reload ?? "", help].join(" | ")} |`;
  });
  const head = "| flag | variable | default | [reload](#reload) | description |";
  return [head, "|---|---|---|---|---|", ...rows].join("\n");
}

async function metricsTable(): Promise<string> {
  const metrics = new ServerMetrics();
  metrics.observeCluster(() => standaloneClusterView);
  const text = await metrics.describe();
  const rows = [...text.matchAll(/^# HELP (cronosdb_\w+) (.+)\n# TYPE \w+ (\w+)$/gm)].map(
    ([, name, help, type]) => `| \`${name}\` | ${type} | ${help} |`,
  );
  return ["| metric | type | description |", "|---|---|---|", ...rows].join("\n");
}

function pathsTable(): string {
  const rows = routes.map(({ method, path, summary }) => {
    return `| ${method} | \`${path}\` | ${summary} |`;
  });
  return ["| | path | description |", "|---|---|---|", ...rows].join("\n");
}

if (isMainModule(import.meta.filename)) {
  for (const page of generatedPages) {
    const path = join(projectRoot, page);
    writeFileSync(path, await withGeneratedTables(readFileSync(path, "utf8")));
  }
}
