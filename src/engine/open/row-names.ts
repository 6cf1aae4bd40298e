/**
 * Names rows from other rows, those of namespaces and topics. It is for damage, which is rare and
 * may be found before anything else is open. Rows that cannot be read have no name.
 */
import type { Key } from "../../base/key.ts";
import { orUndefined } from "../../base/or-undefined.ts";
import { prefixEnd, readJson, readTopicKey } from "../../models/events/topics/rows.ts";
import { scopedTopicPrefix, topicPrefix } from "../../models/events/topics/rows.ts";
import { nameOf } from "../../models/events/messages/topic-ref.ts";
import { pathOfId } from "../../models/namespaces/databases.ts";
import { childName, childrenOf, decodeNamespace, TOP } from "../../models/namespaces/rows.ts";
import { globalId, globalName } from "../../models/namespaces/rows.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { rowName } from "../common/row-name.ts";

/** Namespaces and topics that are looked at for a name: it must not take long. */
const ROWS_MAX = 10_000;

/** The name of `row` for users, found in the rows of `view`. */
export function nameRow(view: ReadView, row: Key): string {
  return rowName(
    row,
    (id) => orUndefined(() => pathOfId(id, (base) => findNamespaceName(view, base))),
    (id) => orUndefined(() => findTopicName(view, id)),
  );
}

function findNamespaceName(view: ReadView, id: number): string | undefined {
  let looked = 0;
  const search = (parentId: number, path: string): string | undefined => {
    const { start, end } = childrenOf(parentId);
    for (const [key, value] of view.range(start, end)) {
      if (looked++ > ROWS_MAX) return undefined;
      const name = path + childName(key);
      const child = decodeNamespace(value);
      const found = child.id === id ? name : search(child.id, `${name}.`);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  return id === globalId ? globalName : (search(TOP, "") ?? search(globalId, `${globalName}.`));
}

function findTopicName(view: ReadView, id: number): string | undefined {
  let looked = 0;
  for (const prefix of [topicPrefix, scopedTopicPrefix]) {
    for (const [key, value] of view.range(prefix, prefixEnd(prefix))) {
      if (looked++ > ROWS_MAX) return undefined;
      if (readJson<{ readonly id: number }>(value).id === id) return nameOf(readTopicKey(key));
    }
  }
  return undefined;
}
