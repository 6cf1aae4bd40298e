/**
 * Implements `npm run audit:bundled`, which audits exactly the packages inside the bundles. It runs
 * `npm audit`, so that npm's registry, proxy and login settings apply.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { bundledComponents } from "./bundled-packages.ts";
import type { Component } from "./bundled-packages.ts";
import { projectRoot } from "./source-tree.ts";

interface Advisory {
  readonly name: string;
  readonly severity: string;
  readonly title: string;
  readonly url: string;
}

/** The output of `npm audit --json`. */
interface AuditReport {
  /** The findings by package name. A string in `via` names a vulnerable dependency. */
  readonly vulnerabilities?: Record<string, { readonly via: readonly (Advisory | string)[] }>;
  /** The error message, if the registry returned no report. */
  readonly message?: string;
}

/**
 * Writes a package.json and a lock file for the bundled packages. Each package gets an alias,
 * because some are bundled in two versions.
 */
function writeProject(folder: string, components: readonly Component[]): void {
  const dependencies: Record<string, string> = {};
  const packages: Record<string, object> = { "": { dependencies } };
  for (const [index, { name, version }] of components.entries()) {
    dependencies[`bundled-${index}`] = `npm:${name}@${version}`;
    packages[`node_modules/bundled-${index}`] = { name, version };
  }
  writeFileSync(join(folder, "package.json"), JSON.stringify({ dependencies }));
  const lock = { lockfileVersion: 3, packages };
  writeFileSync(join(folder, "package-lock.json"), JSON.stringify(lock));
}

function audit(components: readonly Component[]): AuditReport {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-audit-"));
  try {
    writeProject(folder, components);
    const args = ["audit", "--json", "--fetch-retries=0", "--fetch-timeout=30000", "--prefix=."];
    const { stdout, stderr } = spawnSync("npm", args, { cwd: folder, encoding: "utf8" });
    if (!stdout?.startsWith("{")) throw new Error(`npm audit failed: ${stderr}`);
    return JSON.parse(stdout) as AuditReport;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const components = bundledComponents(projectRoot);
const { vulnerabilities, message } = audit(components);
if (vulnerabilities !== undefined) {
  const causes = Object.values(vulnerabilities).flatMap(({ via }) => via);
  const advisories = causes.filter((cause) => typeof cause !== "string");
  for (const { name, severity, title, url } of advisories) {
    print(`${name} (${severity}): ${title} ${url}`);
  }
  print(`Audited ${components.length} bundled packages. Advisories: ${advisories.length}`);
  const isSevere = advisories.some(({ severity }) => ["high", "critical"].includes(severity));
  process.exitCode = isSevere ? 1 : 0;
} else if (message !== undefined) {
  print(`NOT AUDITED: the registry does not answer audit requests: ${message}`);
} else {
  throw new Error("npm audit gave neither a report nor a cause");
}
