/** Validates the arguments of the operations on a synchronous transaction's `tx` object. */
import type { CoreScope } from "./database-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { KeysScope } from "../keys/keys-api.ts";
import type { ZMapScope } from "../keys/zmap-api.ts";
import { bucketName, checkedBucketScope } from "../operations/document-operations.ts";
import { checkedBy, gives, takes } from "../operations/check-calls.ts";
import { keyOperations, mapScopeOperations } from "../operations/key-operations.ts";
import { eventScopeRows } from "../operations/event-operations.ts";
import { checkedSeriesScope } from "../operations/series-operations.ts";
import { namespaceName, optional, text } from "../common/shape.ts";

const inNamespace = takes({ namespace: namespaceName });
const inSomeNamespace = takes({ namespace: optional(namespaceName) });

export const checkedScope = checkedBy<CoreScope>(
  "tx",
  {
    now: "data",
    events: eventScopeRows,
    eventsIn: gives(inNamespace, checkedBy<EventsScope>("tx.eventsIn()", eventScopeRows, "values")),
    keys: gives(inSomeNamespace, checkedBy<KeysScope>("tx.keys()", keyOperations, "values")),
    zmap: gives(inSomeNamespace, checkedBy<ZMapScope>("tx.zmap()", mapScopeOperations, "values")),
    bucket: gives(
      takes({ name: bucketName, namespace: optional(namespaceName) }),
      checkedBucketScope,
    ),
    series: gives(takes({ database: text }), checkedSeriesScope),
  },
  "values",
);
