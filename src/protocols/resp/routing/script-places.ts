/**
 * With several shards, a script first runs on the shard of its declared keys. If it needs another,
 * it is undone and runs in a transaction: see spread-script.ts.
 */
import { must } from "../../../base/assert.ts";
import { keySlot } from "../../../base/crc16.ts";
import { isCronosError } from "../../../base/errors.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { orUndefined } from "../../../base/or-undefined.ts";
import { META } from "../../../cluster/slot-map.ts";
import { RowsLocked } from "../../../shard/spread.ts";
import { locksNeeded } from "../../../sharding/links/own-shard.ts";
import { branchOf } from "../../../sharding/transactions/branch.ts";
import type { RespClient, SentCommand } from "../command.ts";
import { otherDatabases } from "../database-arguments.ts";
import { TransactionError } from "../reply-error.ts";
import { entriesOf, isWrite, keyArguments, placeOf } from "./places.ts";
import { canChangeHere, changesEvents, shardOfChange } from "./topic-places.ts";

/** Only the router sees it, as the reply to an EXEC. */
export const onOtherShard = "CROSSSLOT Script needs data of another shard";

/** The keys that the script was admitted with. */
export interface Declared {
  readonly keys: readonly Key[];
  readonly namespace: string;
}

/** Undoes a script, and the MULTI that it is in. */
export class OnOtherShard extends TransactionError {
  /** The shard on which the script may find all that it needs. */
  readonly shard: number | undefined;

  constructor(shard?: number) {
    super(onOtherShard);
    this.shard = shard;
  }
}

/** Whether the script would have succeeded on a database with one shard. */
export function needsOtherShards(error: unknown): boolean {
  if (error instanceof OnOtherShard || error instanceof RowsLocked) return true;
  if (!isCronosError(error)) return false;
  return error.details["isMoving"] === true || error.details["why"] === locksNeeded;
}

/** Throws OnOtherShard, or as Branch.require() does. */
export function checkIsLocal(client: RespClient, command: SentCommand, declared: Declared): void {
  const { session, server } = client;
  if (server.engine.shards === undefined) return;
  const branch = branchOf(session);
  const { map, own } = branch.place;
  const place = placeOf(command);
  const need = { isWrite: isWrite(command), version: map.version };
  if (place === "keys") {
    if (command.spec.readsOtherKeys?.(command.args) === true) throw new OnOtherShard();
    const all = keyArguments(command);
    if (all.some((key) => map.ownerOf(keySlot(key)) !== own)) throw new OnOtherShard();
    if (branch.isCalm(map.version)) return;
    const admitted = session.namespaceName === declared.namespace ? declared.keys : [];
    const databases = otherDatabases(command);
    branch.require({ ...need, keys: all.map(keyFromBytes), databases }, admitted);
  } else if (place === "map") {
    if (map.isMoving || map.ownerOfMap(session.namespace.id) !== own) throw new OnOtherShard();
    branch.require({ ...need, keys: [], entries: entriesOf(command) }, []);
  } else if (place === "keyspace") {
    if (map.shards.some((shard) => shard !== own)) throw new OnOtherShard();
    branch.require({ ...need, keys: undefined }, []);
  } else if (changesEvents(command)) {
    checkTopic(client, command, declared);
  } else if (place === "meta" && own !== META) {
    throw new OnOtherShard();
  }
}

/** A script without keys begins on the meta shard, and goes from there to its topic's shard. */
function checkTopic(client: RespClient, command: SentCommand, { keys }: Declared): void {
  const { topics, links } = must(client.router?.shards);
  const isMeta = links.own === META;
  const hasKeys = keys.length > 0;
  // With keys on other shards the reply is QUEUED, wherever the topic is.
  if ((isMeta || !hasKeys) && canChangeHere(client, command)) return;
  const shard = shardOfChange(
    topics,
    command,
    orUndefined(() => client.session.namespace.id),
  );
  throw new OnOtherShard(isMeta && !hasKeys && shard !== META ? shard : undefined);
}
