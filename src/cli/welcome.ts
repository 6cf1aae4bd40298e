/**
 * Builds the message that `cronosdb` prints when it was started without arguments and its server is
 * ready.
 */
import { resolve } from "node:path";
import type { ServerReadyAnnouncement } from "../server/server.ts";

const ports = [
  ["http", "HTTP and InfluxDB"],
  ["resp", "Redis protocol"],
  ["grpc", "gRPC"],
  ["mongo", "MongoDB protocol"],
  ["udp", "UDP"],
  ["admin", "Administration"],
] as const;

export interface WelcomeOptions {
  readonly dataDir: string;
  readonly consoleUrl?: string | undefined;
  /** How the user has called the program: "cronosdb" or "npx cronosdb". */
  readonly program: string;
}

export function welcomeText(
  ready: ServerReadyAnnouncement,
  { dataDir, consoleUrl, program }: WelcomeOptions,
): string {
  const url = `http://${ready.http?.replace(/^(?:0\.0\.0\.0|\[::\]):/, "127.0.0.1:")}`;
  const shell = `${program} shell${url === "http://127.0.0.1:8080" ? "" : ` ${url}`}`;
  const rows = [
    ["Data", resolve(dataDir)],
    ...ports.flatMap(([name, label]) => (ready[name] === null ? [] : [[label, ready[name]]])),
  ];
  return [
    "",
    "CronosDB is running. Ctrl-C stops it; the data stays.",
    ...rows.map(([label = "", value]) => `  ${label.padEnd(19)}${value}`),
    ...(consoleUrl === undefined ? [] : [`Open it in a browser:         ${consoleUrl}`]),
    ...(ready.http === null ? [] : [`Try it, in another terminal:  ${shell}`]),
    `All commands and settings:    ${program} --help`,
    "\n",
  ].join("\n");
}

/** Prints the welcome message if the program was started without arguments. */
export function printWelcome(
  ready: ServerReadyAnnouncement,
  start: Omit<WelcomeOptions, "program">,
): void {
  if (process.argv.length > 2) return;
  const program = process.env["npm_command"] === "exec" ? "npx cronosdb" : "cronosdb";
  process.stderr.write(welcomeText(ready, { ...start, program }));
}
