/** Validates the arguments of transact() and of the operations in an async transaction. */
import { bucketNameShape } from "../operations/document-operations.ts";
import { createArgumentCheckWrapper } from "../operations/check-calls.ts";
import { keyOperations, orderedMapOperations } from "../operations/key-operations.ts";
import {
  checkShape,
  objectWithFields,
  booleanOrNullShape,
  functionShape,
  listOf,
  namespaceNameShape,
  numberShape,
  optional,
  textShape,
} from "../common/shape.ts";
import type { KeysApi } from "../keys/keys-api.ts";
import type { ZMapApi } from "../keys/zmap-api.ts";
import type { AtomicOptions } from "./atomic/atomic-api.ts";
import type { RedisTransactOptions, TransactOptions } from "./run-transaction.ts";

const transactRows = {
  tries: optional(numberShape),
  exclusive: optional(booleanOrNullShape),
  retryMs: optional(numberShape),
};
const transactOptionsShape = optional(objectWithFields<TransactOptions>(transactRows));
const redisTransactOptionsShape = optional(
  objectWithFields<RedisTransactOptions>({
    ...transactRows,
    addresses: optional(listOf(textShape)),
  }),
);

export function checkTransactArguments(operation: unknown, options: unknown): void {
  checkShape(functionShape, operation, "transact() operation");
  checkShape(transactOptionsShape, options, "transact() options");
}

const atomicOptionsShape = optional(
  objectWithFields<AtomicOptions>({ tries: transactRows.tries, retryMs: transactRows.retryMs }),
);

export function checkAtomicArguments(describe: unknown, options: unknown): void {
  checkShape(functionShape, describe, "atomic() function");
  checkShape(atomicOptionsShape, options, "atomic() options");
}

/** Like checkTransactArguments(), but also accepts the options for a Redis client. */
export function checkRedisTransactArguments(operation: unknown, options: unknown): void {
  checkShape(functionShape, operation, "transact() operation");
  checkShape(redisTransactOptionsShape, options, "transact() options");
}

const { watch: _, ...scopeRows } = orderedMapOperations;

/** These wrappers validate the arguments of tx.keys() and tx.zmap() operations. */
export const withAsyncKeysArgumentChecks = createArgumentCheckWrapper<KeysApi>(
  "tx.keys()",
  keyOperations,
);
export const withAsyncZMapArgumentChecks = createArgumentCheckWrapper<Omit<ZMapApi, "watch">>(
  "tx.zmap()",
  scopeRows,
);

export function checkBucketName(name: unknown): void {
  checkShape(bucketNameShape, name, "tx.bucket() name");
}

export function checkNamespace(namespace: unknown, call: string): void {
  checkShape(namespaceNameShape, namespace, `tx.${call}() namespace`);
}
