/** Validates the arguments of the operations on a synchronous transaction's `tx` object. */
import type { SyncTransactionWithoutJobs } from "./database-api.ts";
import type { EventsScope } from "../events/events-scope-api.ts";
import type { KeysScope } from "../keys/keys-api.ts";
import type { ZMapScope } from "../keys/zmap-api.ts";
import { bucketNameShape, withTxBucketArgumentChecks } from "../operations/document-operations.ts";
import {
  createArgumentCheckWrapper,
  withChecksOnReturnedApi,
  defineCallSignature,
} from "../operations/check-calls.ts";
import { keyOperations, orderedMapTxOperations } from "../operations/key-operations.ts";
import { txEventCallSignatures } from "../operations/event-operations.ts";
import { withTxSeriesArgumentChecks } from "../operations/series-operations.ts";
import { namespaceNameShape, optional, textShape } from "../common/shape.ts";

const inNamespace = defineCallSignature({ namespace: namespaceNameShape });
const inSomeNamespace = defineCallSignature({ namespace: optional(namespaceNameShape) });

export const withTransactionArgumentChecks = createArgumentCheckWrapper<SyncTransactionWithoutJobs>(
  "tx",
  {
    now: "data",
    events: txEventCallSignatures,
    eventsIn: withChecksOnReturnedApi(
      inNamespace,
      createArgumentCheckWrapper<EventsScope>("tx.eventsIn()", txEventCallSignatures, "values"),
    ),
    keys: withChecksOnReturnedApi(
      inSomeNamespace,
      createArgumentCheckWrapper<KeysScope>("tx.keys()", keyOperations, "values"),
    ),
    zmap: withChecksOnReturnedApi(
      inSomeNamespace,
      createArgumentCheckWrapper<ZMapScope>("tx.zmap()", orderedMapTxOperations, "values"),
    ),
    bucket: withChecksOnReturnedApi(
      defineCallSignature({ name: bucketNameShape, namespace: optional(namespaceNameShape) }),
      withTxBucketArgumentChecks,
    ),
    series: withChecksOnReturnedApi(
      defineCallSignature({ database: textShape }),
      withTxSeriesArgumentChecks,
    ),
  },
  "values",
);
