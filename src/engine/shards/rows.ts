/**
 * The rows of a shard that is one of several. Every row key starts with "X" and the number of its
 * kind; docs/formats/shards.md is the long version.
 *
 *   kind         row key after "X" + kind   value
 *   0  identity  nothing                    JSON of Identity; not on the meta shard
 *   1  map       nothing                    JSON of StoredMap
 *   2  prepared  id of a transaction        u32 n, n bytes JSON of PreparedHead, mutations
 *   3  decision  id of a transaction        empty: it is committed
 *   4  arriving  row key of a header        empty: the key has fields here, but no header yet
 */
import { CronosError } from "../../base/errors.ts";
import { keyAfterPrefix, keyU8 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { SlotMap } from "../../cluster/slot-map.ts";
import type { StoredMap } from "../../cluster/slot-map.ts";
import { readJson } from "../../models/events/topics/rows.ts";
import type { ReadView, Row } from "../../store/base-tree.ts";

export const identityKey: Key = `X${keyU8(0)}`;
export const mapKey: Key = `X${keyU8(1)}`;
export const preparedKind: Key = `X${keyU8(2)}`;
export const decisionKind: Key = `X${keyU8(3)}`;
export const arrivingKind: Key = `X${keyU8(4)}`;

export const noBytes = new Uint8Array(0);

export interface Identity {
  /** See database-id.ts. */
  readonly database: string;
  readonly shard: number;
}

export function readIdentity(view: ReadView): Identity | undefined {
  const row = view.get(identityKey);
  return row && readJson<Identity>(row);
}

export function mapIn(row: Uint8Array | undefined): SlotMap {
  return new SlotMap(row && readJson<StoredMap>(row));
}

/** The rows with a prefix, each with what follows it. */
export function rowsOf(view: ReadView, prefix: Key, limit = Infinity): Row[] {
  return Array.from(view.range(prefix, keyAfterPrefix(prefix), { limit }), ([key, value]): Row => {
    return [key.slice(prefix.length), value];
  });
}

/** Throws INVALID_ARGUMENT if these are not all rows of their database. */
export function checkWhole(view: ReadView, path: string): void {
  const identity = readIdentity(view);
  const count = mapIn(view.get(mapKey)).shards.length;
  if (identity === undefined && count === 1) return;
  const text =
    identity === undefined
      ? `Database in ${path} has ${count} shards: cronosdb serve opens it if ${path}/shards has ` +
        "the others, and with --processes 1 makes one of them"
      : `Directory ${path} has only shard ${identity.shard} of a database: name the one above ` +
        "shards/";
  throw new CronosError("INVALID_ARGUMENT", text, { details: { path } });
}
