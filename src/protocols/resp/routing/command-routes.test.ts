import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../../base/assert.ts";
import { commandTable } from "../commands.ts";
import { routeOfCommand } from "./command-routes.ts";

function place(text: string): string {
  const [name = Buffer.alloc(0), ...args] = text.split(" ").map((word) => Buffer.from(word));
  return routeOfCommand({ spec: must(commandTable.find(name)), args });
}

test("routeOfCommand() uses the group, the command and the subcommand", () => {
  const places = {
    keys: ["GET k", "OBJECT ENCODING k", "MEMORY USAGE k"],
    keyspace: ["SCAN 0", "FLUSHALL"],
    map: ["ZGET k", "ZWATCH k", "GETREADVERSION"],
    meta: ["BUCKET.LIST", "ACL SETUSER u", "NAMESPACE CREATE n", "SERIES.STREAM"],
    all: ["INFO", "CLIENT list", "CONFIG SET a b"],
    shared: ["SUBSCRIBE c", "CLIENT TRACKING ON"],
    here: ["PING", "ACL WHOAMI", "NAMESPACE USE n", "CONFIG GET a", "WAIT 0 0", "OBJECT HELP"],
  };
  for (const [expected, commands] of Object.entries(places)) {
    for (const command of commands) assert.equal(place(command), expected, command);
  }
});

test("every command that is routed by key declares its keys", () => {
  for (const spec of commandTable.all) {
    if (routeOfCommand({ spec, args: [] }) !== "keys") continue;
    assert.ok(spec.findKeys ?? spec.keys?.first, spec.name);
  }
});
