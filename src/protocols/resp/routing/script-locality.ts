/**
 * Detects when a script needs another shard. A script first runs on the shard of its declared keys.
 * If it needs other data, it is undone and rerun in a cross-shard transaction; see
 * cross-shard-script.ts.
 */
import { must } from "../../../base/assert.ts";
import { hashSlotOfKey } from "../../../base/crc16.ts";
import { isCronosError } from "../../../base/errors.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import { RowsLockedError } from "../../../shard/cross-shard-hooks.ts";
import { abortReasonLocksNeeded } from "../../../sharding/links/local-shard.ts";
import { transactionBranchOf } from "../../../sharding/transactions/branch.ts";
import type { RespClient, ParsedCommand } from "../command.ts";
import { extraDatabasesUsedByCommand } from "../database-arguments.ts";
import { TransactionAbortError } from "../reply-error.ts";
import {
  orderedMapKeysOfCommand,
  isWriteCommand,
  keyArguments,
  routeOfCommand,
} from "./command-routes.ts";
import {
  canMutateEventsLocally,
  isEventMutationCommand,
  shardOfEventMutation,
} from "./topic-routes.ts";

/** The internal reply to a forwarded EXEC that needs another shard. Clients never see it. */
export const needsOtherShardMessage = "CROSSSLOT Script needs data of another shard";

/** The keys that a script declared, and for which it has already waited for locks. */
export interface ScriptDeclaredKeys {
  readonly keys: readonly Key[];
  readonly namespace: string;
}

/** Thrown when a script needs another shard. It undoes the script and any enclosing MULTI. */
export class ScriptNeedsOtherShardError extends TransactionAbortError {
  /** A shard that may have all the data that the script needs. */
  readonly shard: number | undefined;

  constructor(shard?: number) {
    super(needsOtherShardMessage);
    this.shard = shard;
  }
}

/** Whether a script failed only because of sharding, and should be rerun. */
export function isCrossShardRetryError(error: unknown): boolean {
  if (error instanceof ScriptNeedsOtherShardError || error instanceof RowsLockedError) return true;
  if (!isCronosError(error)) return false;
  return error.details["isMoving"] === true || error.details["why"] === abortReasonLocksNeeded;
}

/**
 * Throws ScriptNeedsOtherShardError if a script's command needs another shard, or RowsLockedError
 * if its keys are locked.
 */
export function checkScriptCommandIsLocal(
  client: RespClient,
  command: ParsedCommand,
  declared: ScriptDeclaredKeys,
): void {
  const { session, server } = client;
  if (server.engine.shards === undefined) return;
  const branch = transactionBranchOf(session);
  const { map, own } = branch.admission.routing;
  const route = routeOfCommand(command);
  const need = { isWrite: isWriteCommand(command), version: map.version };
  if (route === "keys") {
    if (command.spec.readsOtherKeys?.(command.args) === true)
      throw new ScriptNeedsOtherShardError();
    const all = keyArguments(command);
    if (all.some((key) => map.ownerOf(hashSlotOfKey(key)) !== own))
      throw new ScriptNeedsOtherShardError();
    if (branch.admission.canSkipAdmit(map.version)) return;
    const admitted = session.namespaceName === declared.namespace ? declared.keys : [];
    const databases = extraDatabasesUsedByCommand(command);
    branch.admission.require({ ...need, keys: all.map(keyFromBytes), databases }, admitted);
  } else if (route === "map") {
    if (map.isMoving || map.ownerOfMap(session.namespace.id) !== own)
      throw new ScriptNeedsOtherShardError();
    branch.admission.require({ ...need, keys: [], entries: orderedMapKeysOfCommand(command) }, []);
  } else if (route === "keyspace") {
    if (map.shards.some((shard) => shard !== own)) throw new ScriptNeedsOtherShardError();
    branch.admission.require({ ...need, keys: undefined }, []);
  } else if (isEventMutationCommand(command)) {
    checkTopic(client, command, declared);
  } else if (route === "meta" && own !== META_SHARD) {
    throw new ScriptNeedsOtherShardError();
  }
}

/**
 * Throws unless the script can change the topic here. A script without keys starts on the meta
 * shard, and is then redirected to its topic's shard.
 */
function checkTopic(
  client: RespClient,
  command: ParsedCommand,
  { keys }: ScriptDeclaredKeys,
): void {
  const shards = must(client.router?.shards);
  const { links } = shards;
  const isMeta = links.own === META_SHARD;
  const hasKeys = keys.length > 0;
  // A script with keys outside the meta shard always changes events in a cross-shard transaction,
  // so that its reply (QUEUED) does not depend on where the topic is.
  if ((isMeta || !hasKeys) && canMutateEventsLocally(client, command)) return;
  const shard = shardOfEventMutation(
    shards,
    command,
    tryOrUndefined(() => client.session.namespace.id),
  );
  throw new ScriptNeedsOtherShardError(
    isMeta && !hasKeys && shard !== META_SHARD ? shard : undefined,
  );
}
