/** With several shards, a script runs on the shard of its declared keys, and uses only its data. */
import { keySlot } from "../../../base/crc16.ts";
import { isCronosError } from "../../../base/errors.ts";
import { keyFromBytes } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { META } from "../../../cluster/slot-map.ts";
import { RowsLocked } from "../../../shard/spread.ts";
import { branchOf } from "../../../sharding/transactions/branch.ts";
import type { RespClient, SentCommand } from "../command.ts";
import { otherDatabases } from "../database-arguments.ts";
import { quoted } from "../monitors.ts";
import { TransactionError } from "../reply-error.ts";
import { claimTopics } from "./claim-topics.ts";
import { entriesOf, isWrite, keyArguments, placeOf } from "./places.ts";

const SHOWN_BYTES_MAX = 200;

/** The keys that the script was admitted with. */
export interface Declared {
  readonly keys: readonly Key[];
  readonly namespace: string;
}

/** Undoes a script, and the MULTI that it is in. */
export class OnOtherShard extends TransactionError {
  constructor(what: string) {
    super(
      `CROSSSLOT Script was rolled back: ${what} is on another shard. ` +
        "A script runs on the shard of its declared keys: give all its keys the same {hash tag}",
    );
  }
}

/**
 * How to run a script again that was undone because a key was locked or a topic was on another
 * shard. `last` is the command that failed. Undefined: waiting does not help.
 */
export function rerunAfter(
  error: unknown,
  client: RespClient,
  last: SentCommand | undefined,
): RowsLocked["rerun"] | undefined {
  if (client.session.isAtomic) return undefined;
  if (error instanceof RowsLocked) return error.rerun;
  const isAway = isCronosError(error) && error.details["isMoving"] === true;
  const coming = isAway && last !== undefined ? claimTopics(client, [last]) : undefined;
  return coming && ((run) => coming.then(run));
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
    const all = keyArguments(command);
    const foreign = all.find((key) => map.ownerOf(keySlot(key)) !== own);
    if (foreign) throw new OnOtherShard(`the key ${quoted(foreign.subarray(0, SHOWN_BYTES_MAX))}`);
    if (branch.isCalm(map.version)) return;
    const admitted = session.namespaceName === declared.namespace ? declared.keys : [];
    const databases = otherDatabases(command);
    branch.require({ ...need, keys: all.map(keyFromBytes), databases }, admitted);
  } else if (place === "map") {
    if (map.ownerOfMap(session.namespace.id) !== own) throw new OnOtherShard("the ordered map");
    branch.require({ ...need, keys: [], entries: entriesOf(command) }, []);
  } else if (place === "keyspace") {
    if (map.shards.length > 1) throw new OnOtherShard(`data of ${command.spec.name.toUpperCase()}`);
    branch.require({ ...need, keys: undefined }, []);
  } else if (place === "meta" && own !== META) {
    throw new OnOtherShard(`data of ${command.spec.name}`);
  }
}
