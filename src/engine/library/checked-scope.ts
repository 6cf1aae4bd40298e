/** Validates the arguments of the operations on a synchronous transaction's `tx` object. */
import type { SyncTransactionWithoutJobs } from "./database-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { KeysScope } from "../keys/keys-api.ts";
import type { ZMapScope } from "../keys/zmap-api.ts";
import {
  bucketNameShape,
  withBucketScopeArgumentChecks,
} from "../operations/document-operations.ts";
import {
  withArgumentChecks,
  withCheckedResult,
  defineCallSignature,
} from "../operations/check-calls.ts";
import { keyOperations, orderedMapScopeOperations } from "../operations/key-operations.ts";
import { eventScopeSignatures } from "../operations/event-operations.ts";
import { withSeriesScopeArgumentChecks } from "../operations/series-operations.ts";
import { namespaceNameShape, optional, textShape } from "../common/shape.ts";

const inNamespace = defineCallSignature({ namespace: namespaceNameShape });
const inSomeNamespace = defineCallSignature({ namespace: optional(namespaceNameShape) });

export const withTransactionArgumentChecks = withArgumentChecks<SyncTransactionWithoutJobs>(
  "tx",
  {
    now: "data",
    events: eventScopeSignatures,
    eventsIn: withCheckedResult(
      inNamespace,
      withArgumentChecks<EventsScope>("tx.eventsIn()", eventScopeSignatures, "values"),
    ),
    keys: withCheckedResult(
      inSomeNamespace,
      withArgumentChecks<KeysScope>("tx.keys()", keyOperations, "values"),
    ),
    zmap: withCheckedResult(
      inSomeNamespace,
      withArgumentChecks<ZMapScope>("tx.zmap()", orderedMapScopeOperations, "values"),
    ),
    bucket: withCheckedResult(
      defineCallSignature({ name: bucketNameShape, namespace: optional(namespaceNameShape) }),
      withBucketScopeArgumentChecks,
    ),
    series: withCheckedResult(
      defineCallSignature({ database: textShape }),
      withSeriesScopeArgumentChecks,
    ),
  },
  "values",
);
