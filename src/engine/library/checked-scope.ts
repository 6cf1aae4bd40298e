/** Validates the arguments of the operations on a synchronous transaction's `tx` object. */
import type { CoreScope } from "./database-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { KeysScope } from "../keys/keys-api.ts";
import type { ZMapScope } from "../keys/zmap-api.ts";
import { bucketName, checkedBucketScope } from "../operations/document-operations.ts";
import { withArgumentChecks, returnsChecked, takesArguments } from "../operations/check-calls.ts";
import { keyOperations, mapScopeOperations } from "../operations/key-operations.ts";
import { eventScopeSignatures } from "../operations/event-operations.ts";
import { checkedSeriesScope } from "../operations/series-operations.ts";
import { namespaceName, optional, text } from "../common/shape.ts";

const inNamespace = takesArguments({ namespace: namespaceName });
const inSomeNamespace = takesArguments({ namespace: optional(namespaceName) });

export const checkedTransactionScope = withArgumentChecks<CoreScope>(
  "tx",
  {
    now: "data",
    events: eventScopeSignatures,
    eventsIn: returnsChecked(
      inNamespace,
      withArgumentChecks<EventsScope>("tx.eventsIn()", eventScopeSignatures, "values"),
    ),
    keys: returnsChecked(
      inSomeNamespace,
      withArgumentChecks<KeysScope>("tx.keys()", keyOperations, "values"),
    ),
    zmap: returnsChecked(
      inSomeNamespace,
      withArgumentChecks<ZMapScope>("tx.zmap()", mapScopeOperations, "values"),
    ),
    bucket: returnsChecked(
      takesArguments({ name: bucketName, namespace: optional(namespaceName) }),
      checkedBucketScope,
    ),
    series: returnsChecked(takesArguments({ database: text }), checkedSeriesScope),
  },
  "values",
);
