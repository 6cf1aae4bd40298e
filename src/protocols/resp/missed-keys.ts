/**
 * Sends "keymiss" notifications (class m) for reads of missing keys. The keys are taken from the
 * command's arguments, which works for every key type.
 */
import { keyFromBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { findLiveKeyHeader } from "../../models/keys/keys.ts";
import { parseOptionsAffectingKeyAccess } from "./access.ts";
import { commandKeys } from "./command-keys.ts";
import { isKeyCommandGroup } from "./key-command-groups.ts";
import type { CommandSpec, RespClient } from "./command.ts";

/** The commands that inspect a key without counting as a read. */
const nonReadingCommands: ReadonlySet<string> = new Set(["object", "memory"]);
/** The write commands that also read their first key. */
const writesReadingFirstKey: ReadonlySet<string> = new Set(["getex", "getdel", "getset", "copy"]);

/** Returns the missing keys among those that the command is about to read. */
export function findMissingKeys(
  client: RespClient,
  spec: CommandSpec,
  args: readonly Buffer[],
): readonly Key[] {
  const { session } = client;
  const read = keysRead(spec, args).map(keyFromBytes);
  if (read.length === 0) return read;
  const view = session.view();
  const keys = session.keys();
  return read.filter((key) => findLiveKeyHeader(view, keys, key) === undefined);
}

export function notifyKeyMisses({ server, session }: RespClient, missed: readonly Key[]): void {
  for (const key of missed) {
    const { namespace } = session;
    server.engine.keyspaceEvents.notify({ class: "miss", event: "keymiss", key, namespace });
  }
}

function keysRead(spec: CommandSpec, args: readonly Buffer[]): readonly Buffer[] {
  const { name, group, flags } = spec;
  if (!isKeyCommandGroup(group)) return [];
  const keys = commandKeys(spec, args);
  if (flags.includes("readonly")) return nonReadingCommands.has(name) ? [] : keys;
  if (name === "bitop") return keys.slice(1);
  const { getsOld, getsOnly } = parseOptionsAffectingKeyAccess(name, args);
  return writesReadingFirstKey.has(name) || getsOld === true || getsOnly === true
    ? keys.slice(0, 1)
    : [];
}
