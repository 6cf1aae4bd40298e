/** The arguments of the functions inside a transaction, here and over the network. */
import type { TransactionScope } from "../../library/database-api.ts";
import type { EventsScope } from "../../events/events-scope-api.ts";
import type { KeysScope } from "../../keys/keys-api.ts";
import type { ZMapScope } from "../../keys/zmap-api.ts";
import { bucketName, checkedBucketScope } from "../document-operations.ts";
import { checkedBy, gives, takes } from "../check-calls.ts";
import { keyRows, mapScopeRows } from "./data-arguments.ts";
import { eventScopeRows } from "./event-arguments.ts";
import { checkedSeriesScope } from "./series-arguments.ts";
import { namespaceName, optional, text } from "../../common/shape.ts";

const inNamespace = takes({ namespace: namespaceName });
const inSomeNamespace = takes({ namespace: optional(namespaceName) });

export const checkedScope = checkedBy<TransactionScope>(
  "tx",
  {
    now: "data",
    events: eventScopeRows,
    eventsIn: gives(inNamespace, checkedBy<EventsScope>("tx.eventsIn()", eventScopeRows, "values")),
    keys: gives(inSomeNamespace, checkedBy<KeysScope>("tx.keys()", keyRows, "values")),
    zmap: gives(inSomeNamespace, checkedBy<ZMapScope>("tx.zmap()", mapScopeRows, "values")),
    bucket: gives(
      takes({ name: bucketName, namespace: optional(namespaceName) }),
      checkedBucketScope,
    ),
    series: gives(takes({ database: text }), checkedSeriesScope),
  },
  "values",
);
